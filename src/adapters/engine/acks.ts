/** The stores name `ack` in each write, so that they wait for other nodes only where they must. */
export interface Ack {
  readonly ack: "all" | "local";
}

export const ackAll: Ack = { ack: "all" };
export const ackLocal: Ack = { ack: "local" };
