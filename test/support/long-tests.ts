/** The reason to skip a test that loads all cores for long, or false in `.ci/long load`. */
export const withoutLongTests: string | false =
  process.env.TEST_LONG !== "1" && "it takes long: set TEST_LONG=1";
