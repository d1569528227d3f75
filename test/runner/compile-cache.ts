/** Each test process loads this first. The cache spares it stripping the types of unchanged files. */
import { enableCompileCache } from "node:module";

enableCompileCache();
