/** The parts of a socket, or of a stream of HTTP/2, that are used. */
export interface Outlet {
  readonly writableCorked: number;
  readonly aborted?: boolean;
  cork(): void;
  uncork(): void;
  write(): boolean;
  end(...given: unknown[]): unknown;
  destroy(error?: unknown): unknown;
}

type Method = (...given: unknown[]) => unknown;
export type Output = "writeHead" | "write" | "flushHeaders" | "end";

/** The parts of a response of `node:http` that are used. */
export interface HttpResponse {
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  readonly destroyed?: boolean;
  readonly socket: Outlet | null;
  readonly stream?: Outlet;
  statusCode: number;
  statusMessage: string;
  writeHead: Method;
  write: Method;
  end: Method;
  flushHeaders: Method;
  cork(): void;
  once(event: "socket", listener: (socket: Outlet) => void): unknown;
  once(event: "finish" | "close", listener: () => void): unknown;
  off(event: "socket", listener: (socket: Outlet) => void): unknown;
  destroy(): unknown;
  getHeader(name: string): unknown;
  getHeaders(): Record<string, unknown>;
  setHeader(name: string, value: string[]): unknown;
  appendHeader(name: string, value: string): unknown;
  removeHeader(name: string): unknown;
}

/** V8 would put a function that is written as the value of an assignment into the old space at once. */
export function replace(response: HttpResponse, name: Output, method: Method): void {
  response[name] = method;
}
