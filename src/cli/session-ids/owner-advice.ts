export const ownerOptionAdvice =
  "A store for Node knows a session's user only with its option owner: set it to a function that " +
  "returns the user, such as owner: (session) => session.userId";

/** What to check if a name leads to no session. A support ticket rarely has the user's id. */
export const ownerAdvice =
  "Give the user's id exactly as the app keeps it in the session; sessioncast list shows examples. " +
  `If the store has a prefix, pass --prefix. ${ownerOptionAdvice}`;
