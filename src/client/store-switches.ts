/** Options that only the stores pass. They are symbols, which also reach a client of another copy of the package. */

/** With this client option, requests fail at once after a timeout, until the sidecar answers again. */
export const failFast = Symbol.for("sessioncast.failFast");

/** With this option, `list` adds `isKey` to each entry. */
export const withKinds = Symbol.for("sessioncast.withKinds");

/** With this argument, `count` covers the stores without a prefix. A sidecar of 0.10.0 refuses that. */
export const onlyUnprefixed = Symbol.for("sessioncast.onlyUnprefixed");
