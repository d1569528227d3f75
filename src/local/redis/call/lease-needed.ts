/**
 * A command throws this before its first write. The runner takes the lease, and runs it again. It is no
 * `Error`, since it is thrown often and a stack trace is costly.
 */
export class LeaseNeeded {
  /** The lease must cover these records besides those that the command names. */
  readonly ids: readonly string[];

  constructor(ids: readonly string[] = []) {
    this.ids = ids;
  }
}
