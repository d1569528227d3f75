/**
 * Escapes the characters that a terminal would act on or hide, so that one line stays one line.
 * JSON itself escapes only those below U+0020, and stays valid. The zero-width joiner and non-joiner
 * are harmless, and scripts and emoji need them.
 */
export function printable(text: string): string {
  return text.replace(/(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) => {
    const units = Array.from({ length: character.length }, (_, at) => character.charCodeAt(at));
    return units.map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`).join("");
  });
}

const shownCharactersMax = 80;

/** As JSON, cut to a line: a wrong value may be a whole file pasted in. */
export function showValue(value: unknown): string {
  const json = printable(JSON.stringify(value) ?? String(value));
  return json.length <= shownCharactersMax ? json : `${json.slice(0, shownCharactersMax)}…`;
}

/** Without quotes and with control characters escaped: it may end up on a terminal. */
export function showKey(key: string): string {
  return showValue(key).replace(/^"|"$/g, "");
}
