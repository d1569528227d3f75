/**
 * Terminals, supervisors and nodemon send these to a whole process group. A child process ignores
 * them, and its parent stops it when the last sessions are saved.
 */
export const groupSignals = [
  "SIGTERM",
  "SIGINT",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR1",
  "SIGUSR2",
] as const;
