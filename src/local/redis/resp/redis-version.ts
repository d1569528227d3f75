/** The Redis version that is reported. It is the lowest that all clients accept. */
export const redisVersion = "7.2.0";
