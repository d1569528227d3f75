/**
 * The names of the attributes that sessioncast itself stores in a record. They are on disks and in
 * backing stores, and other releases read them, so no name may change or get another meaning.
 * A "mark" is a removed attribute, which no client sees, unless its comment names a value.
 */

/** The names of attributes and the ids of records that begin with this are sessioncast's own. */
export const reservedPrefix = "sessioncast.";

// All records

/**
 * The owner of a session is the attribute without a name, which no client can give to an attribute
 * of its own. So it is merged, sent and removed like any other. Its value is the owner's text in
 * UTF-8.
 */
export const ownerName = "";
/** A keep mark has its duration after this prefix; see session/keep-mark.ts. */
export const keepPrefix = "sessioncast.keep:";
/** The mark of a tombstone whose id `set` may start again. The floor of the next life drops the mark. */
export const reusableMarkName = "sessioncast.reusable";
/**
 * The mark of a session whose user had returned under its previous id, which protects it from eviction.
 * Without the mark, the stamps under a new id would look like a single visit.
 */
export const returnedMarkName = "sessioncast.inheritedStanding";
/**
 * In a tombstone, the id that has replaced this one follows this prefix. That id is a credential, so nothing may
 * show the mark. Without an id, the successor is not stored yet, or its id is too long for the name of a mark.
 */
export const successorPrefix = "sessioncast.to:";
/** The mark of a session that "log out everywhere" has spared. No second click keeps values by way of such a session. */
export const sparedMarkName = "sessioncast.spared";
/** The token of a lock of the Node client. */
export const holderName = "holder";

// The keys of Redis; see local/redis/LAYOUT.md

export const stringName = "sessioncast.string";
/** This attribute holds the key if the id has only its hash. */
export const keyName = "sessioncast.key";
/**
 * These attributes have an empty value, and tell the type of a key. A hash has none. A list keeps its
 * value where a string does, so that it expires, and is renamed, replaced and deleted, as a string is.
 */
export const kindNames = {
  list: "sessioncast.list",
  set: "sessioncast.set",
  zset: "sessioncast.sorted-set",
} as const;
/**
 * The mark of a record with a plain id that is a key of database 0. An unmarked one may be a native
 * session or a key of a release with one database, and is visible in all databases.
 */
export const databaseMarkName = "\0";
/** The mark of a key that was created like a lock, so that it is evicted last. */
export const lockMarkName = "sessioncast.lock";
/**
 * The lock of a request lapses unless this mark is written again; see held-locks.ts. The names of
 * this mark and the next say "lease", but neither concerns the coordinator.
 */
export const keepAliveMarkName = "sessioncast.lease";
/** With this mark as well, the lock needs no more keep-alives, and lasts for its TTL. */
export const keepAliveEndMarkName = "sessioncast.unleased";
/** In the note of a session lock: the version of the session that the holder has seen; see lost-locks.ts. */
export const versionName = "version";
/** The member of a set or a sorted set follows this prefix. */
export const memberPrefix = "=";
/** A binary or long item is named by its hash, and its full name is stored before the value. */
export const hashedPrefix = "sessioncast.#";
/** This attribute of a page holds its key's id. RENAME updates it only in a tree's top page. */
export const ownerIdName = "sessioncast.of";
/** A collection or a page has an attribute with this prefix for each page below it. */
export const linkPrefix = "sessioncast.>";

// The stores for Node

/**
 * The attribute that holds the prefix of the store that owns a session, also of an imported one. The
 * id alone is ambiguous: `shop2ab` may be `2ab` in the store `shop`, or `ab` in the store `shop2`.
 */
export const storeMarkName = "sessioncast.prefix";
/** The attribute that says that a store has taken an imported string as its session. */
export const adoptedName = "sessioncast.adopted";
/** The attribute with the keys of a session that cannot be attributes; see adapters/engine/overflow.ts. */
export const overflowName = "sessioncast.overflow";
/**
 * The attribute that holds the time at which a session expires even if it is in use, in
 * milliseconds since 1970. The sidecar's own timeouts cannot express this: every write renews the
 * idle timeout, and no write can change the absolute one.
 */
export const endName = "sessioncast.end";
/**
 * The time from which a store's `absoluteMs` counts, in milliseconds since 1970, then a space and a hash
 * of the session's id. Stores of 0.11.0 keep and may copy this attribute, whereas their renewals delete `endName`.
 */
export const sinceName = "sessioncast.since";
/** The idle timeout of a web store's session, and the lifetimes that its login has chosen. */
export const idleName = "sessioncast.idle";
export const choiceName = "sessioncast.lifetime";
/** Each save has an attribute of this prefix, which stands for the session's user. Its value is `true`. */
export const ownerMarkPrefix = "sessioncast.savedBy:";
/** That attribute has this value instead if a store of 0.11.0 has guessed the user. */
export const guessedMarkText = "guess";
/**
 * The attribute that names the last user of a session whose user the app has removed, followed by a
 * nonce for that logout. Some stored sessions lack the nonce. The user's name is empty if the user
 * logged in while the store had no `owner`. If a login replaces such a session, its tombstone has this name as a mark.
 */
export const formerOwnerName = "sessioncast.formerOwner";
/**
 * The attribute with the digests of what guests have stored since that logout. Any other value counts as
 * the last user's, also one that a slow request of that user has saved later.
 */
export const guestValuesName = "sessioncast.guestValues";
/** Without `owner`, only this attribute shows that a session has never had a login. */
export const guestName = "sessioncast.guest";
/**
 * Without `owner`, this attribute shows that a session has had a login, so that a store with `owner`
 * never takes its values for a guest's. Its value is not read.
 */
export const loginName = "sessioncast.loginKey";
/** The attribute with the `sessionStoreId` of a Fastify session that has been regenerated; see adapters/fastify/store-ids.ts. */
export const storeIdName = "sessioncast.storeId";
/** The key under which @fastify/session keeps the generation of a session. */
export const fastifyMetadataName = "__fastifySessionMetadata";

// The ids of notes

/**
 * A record under this prefix is a note, whatever the word "replaced" suggests. A note is stored,
 * replicated and read by its id like a session, but is not listed, counted or reported as one.
 */
export const notePrefix = "sessioncast.replaced:";
/** The note whose attribute `cutoff` has the stamp time of the last `logout --all`, for the stores. */
export const cutoffNoteId = `${notePrefix}cutoff`;
export const cutoffName = "cutoff";
/** The hash of a Fastify session's first id follows this prefix. The note's one attribute has the current id. */
export const aliasNotePrefix = `${notePrefix}alias:`;
export const currentIdName = "id";
