/**
 * What Node imports as `sessioncast/unstorage`. It would take all exports of the CommonJS build for
 * the default one. Through this file, `import` and `require` still get the same build.
 */
import { sessioncastDriver } from "./unstorage.ts";

export type { SessioncastDriver, SessioncastDriverOptions } from "./unstorage.ts";
export { sessioncastDriver };

// biome-ignore lint/style/noDefaultExport: Astro and Nitro load a driver as the default export
export default sessioncastDriver;
