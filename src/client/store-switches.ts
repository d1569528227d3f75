/** Options that only the stores and commands pass. They are symbols, which also reach a client of another copy of the package. */

/** With this client option, requests fail at once after a timeout, until the sidecar answers again. */
export const failFast = Symbol.for("sessioncast.failFast");

/** Clients with this option use one connection, if their other options allow that. */
export const sharesConnection = Symbol.for("sessioncast.sharesConnection");

/** With this client option, `why` ascribes the client's writes to an operator, and not to an app. */
export const asOperator = Symbol.for("sessioncast.asOperator");

/** With this option, `list` adds `isKey` to each entry. */
export const withKinds = Symbol.for("sessioncast.withKinds");

/** With this option, `list` by owner searches as `destroyAll` does, and adds `startedAtMs` and `complete`. */
export const ofLogins = Symbol.for("sessioncast.ofLogins");

/** This option of `set` is an `Update` of the local protocol. */
export const asUpdate = Symbol.for("sessioncast.asUpdate");

/**
 * This property of a client says whether its sidecar has the verbs behind the next three options. It is
 * "unknown" while the client is not connected, and undefined in a client of 0.12.0.
 */
export const hasStoreVerbs = Symbol.for("sessioncast.hasStoreVerbs");

/** This option of `get` is a `Load` of the local protocol. The result is then a `Miss` in place of undefined. */
export const asLoad = Symbol.for("sessioncast.asLoad");

/** This option of `create` is a `Replaces` of the local protocol. */
export const asReplacement = Symbol.for("sessioncast.asReplacement");

/** This option of `destroy` is an `EndReason` of the local protocol. The result then also has `mayBeImported`. */
export const asEnd = Symbol.for("sessioncast.asEnd");

/** With this argument, `count` covers the stores without a prefix. */
export const onlyUnprefixed = Symbol.for("sessioncast.onlyUnprefixed");

/**
 * This option of `get` is a prefix. The attributes whose names begin with it are in a Map under the same
 * symbol in the session, and not in `attributes`. A name that differs for each user would otherwise make
 * V8 give each session's object a shape of its own. A near cache ignores the option.
 */
export const attributesApart = Symbol.for("sessioncast.attributesApart");

/** This option of `get` is a prefix. Attributes with other names are not decoded, unless there is a near cache. */
export const onlyAttributes = Symbol.for("sessioncast.onlyAttributes");
