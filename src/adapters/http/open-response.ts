/** The parts of a response that are used. Apps and adapters make up responses that lack some. */
export interface OpenResponse {
  readonly headersSent: boolean;
  readonly req?: {
    readonly upgrade?: boolean;
    readonly complete?: boolean;
    readonly method?: string | undefined;
  };
  readonly socket?: object | null;
  readonly destroyed?: boolean;
  /** Only HTTP/2 has these two. Its stream may stand in for the response. */
  readonly stream?: {
    readonly aborted?: boolean;
    readonly state?: { readonly remoteClose?: number };
  };
  readonly aborted?: boolean;
  once?(event: "finish" | "close", listener: () => void): unknown;
}

/** Calls `begin`, and its result when the response is over. Skips a response that may never be. */
export function whileOpen(
  response: OpenResponse | undefined,
  begin: (response: OpenResponse) => () => void,
): void {
  if (!response?.once || !response.socket || response.destroyed || response.req?.upgrade) return;
  const end = begin(response);
  // Serverless adapters do not close a response.
  for (const event of ["finish", "close"] as const) response.once(event, end);
}
