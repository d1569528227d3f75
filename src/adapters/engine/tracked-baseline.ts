import type { Baseline, Regeneration, State } from "./baseline.ts";
import { Snapshot } from "./snapshot.ts";

/** The state that follows each event. A state that an event does not list stays as it is. */
const transitions = {
  /** A save has begun to create the session. */
  creating: { absent: "stored", lost: "stored", replaced: "stored" },
  creationFailed: { stored: "absent", ended: "absent", lost: "absent" },
  /** The reply to a write or a check has shown whether the session exists. */
  foundLive: { ended: "stored" },
  foundEnded: { stored: "ended", suspended: "ended", lost: "replaced" },
  /** The request saves under an id that it has itself destroyed. */
  restarted: { stored: "absent", ended: "absent", suspended: "absent" },
  suspended: { stored: "suspended", ended: "suspended" },
  resumed: { suspended: "stored" },
  /** The response was withdrawn after a failed save, and its error page must not save again. */
  abandoned: { absent: "lost", stored: "lost", suspended: "lost", ended: "replaced" },
} satisfies Record<string, Partial<Record<State, State>>>;

/** The engine's own view of a baseline, through which it can be changed. A test keeps others from importing it. */
export class TrackedBaseline implements Baseline {
  readonly id: string;
  readonly snapshot: Snapshot;
  readonly regenerated: Regeneration | undefined;
  /** Whether this request has begun another session in its place. */
  hasSuccessor = false;
  owesConfirmation: boolean;
  /** The values as of this request's `store.destroy` of its own live session; see `SessionEngine.revokeOwn`. */
  revokedWith: Snapshot | undefined;
  /** Settles when all saves that this request has started are finished. */
  saving: Promise<unknown> | undefined;
  /** Resolves when the touch that is under way has shown whether the session exists. */
  touching: Promise<void> | undefined;
  #state: State;
  #isNew = false;

  constructor(id: string, state: State, snapshot = new Snapshot(), regenerated?: Regeneration) {
    this.id = id;
    this.#state = state;
    this.snapshot = snapshot;
    this.regenerated = regenerated;
    this.owesConfirmation = regenerated?.terms.isHeld === true;
  }

  /** Every baseline is a tracked one, since only the engine makes baselines. */
  static of(baseline: Baseline): TrackedBaseline {
    return baseline as TrackedBaseline;
  }

  get state(): State {
    return this.#state;
  }

  get wasStored(): boolean {
    return this.#state !== "absent" && !this.isUnsaved;
  }

  get isOutdated(): boolean {
    return this.#state === "replaced" || this.#state === "ended";
  }

  get isUnsaved(): boolean {
    return this.#state === "lost" || this.#state === "replaced";
  }

  get isNew(): boolean {
    return this.#isNew;
  }

  /** This is the only way in which the state changes. */
  note(event: keyof typeof transitions): void {
    const next: Partial<Record<State, State>> = transitions[event];
    this.#state = next[this.#state] ?? this.#state;
    this.#isNew ||= event === "creating";
  }

  noteExists(exists: boolean): void {
    this.note(exists ? "foundLive" : "foundEnded");
  }
}
