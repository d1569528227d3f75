/**
 * The ES module entry of `sessioncast/unstorage`. Without it, Node would use the whole CommonJS
 * exports object as the default export. `import` and `require` still get the same build.
 */
import { sessioncastDriver } from "./unstorage.ts";

export type { SessioncastDriver, SessioncastDriverOptions } from "./unstorage.ts";
export { sessioncastDriver };

// biome-ignore lint/style/noDefaultExport: Astro and Nitro load a driver as the default export
export default sessioncastDriver;
