/** This matches where letters meet digits, a change of case inside a word, or a sign that no word follows. */
const mixes =
  /[A-Za-z](?=\d)|\d(?=[A-Za-z])|[a-z](?=[A-Z](?![a-z]{2}))|[!$^*](?![A-Za-z][a-z]{2})/g;

/** Whether a text changes its class of characters at least this often, as random ids do and words do not. */
export function looksRandom(text: string, mixesMin: number): boolean {
  let left = mixesMin;
  mixes.lastIndex = 0;
  while (left > 0 && mixes.test(text)) left -= 1;
  return left === 0;
}
