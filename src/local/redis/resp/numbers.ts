/** Reads and writes numbers as Redis does. */

/** Redis has the same limit. */
const floatBytesMax = 5_120;
const int64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n };

export function isInt64(value: bigint): boolean {
  return value >= int64.min && value <= int64.max;
}

/** Returns undefined unless the text is a 64-bit integer in canonical form. */
export function integerOf(text: string): bigint | undefined {
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(text)) return undefined;
  const value = BigInt(text);
  return isInt64(value) ? value : undefined;
}

/** Returns undefined if the text is not a number or overflows. */
export function floatOf(text: string): number | undefined {
  if (text.length > floatBytesMax) return undefined;
  const isDecimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(text);
  if (!isDecimal && /^[+-]?inf(?:inity)?$/i.test(text))
    return text.startsWith("-") ? -Infinity : Infinity;
  const value = isDecimal || /^0x[\da-f]+$/i.test(text) ? Number(text) : Number.NaN;
  return Number.isFinite(value) ? value : undefined;
}

export function scoreText(score: number): string {
  if (Number.isFinite(score)) return String(score);
  return Number.isNaN(score) ? "nan" : score > 0 ? "inf" : "-inf";
}

/**
 * Adds two finite numbers and prints the sum without an exponent. Redis adds with more digits than
 * it shows, so 0.1 + 0.2 is 0.3. Adding the decimal forms gives the same result.
 */
export function decimalSum(left: string, right: string): string {
  const sum = scaled(left) + scaled(right);
  const digits = String(sum < 0n ? -sum : sum).padStart(places + 1, "0");
  const text = `${digits.slice(0, -places)}.${digits.slice(-places)}`.replace(/\.?0*$/, "");
  return sum < 0n ? `-${text}` : text;
}

const places = 17;

function scaled(text: string): bigint {
  if (/^0x/i.test(text)) return BigInt(text) * 10n ** BigInt(places);
  // A finite number bounds the exponent, unless it is zero.
  if (Number(text) === 0) return 0n;
  const [mantissa = "", exponent = "0"] = text.split(/e/i);
  const [whole = "", fraction = ""] = mantissa.split(".");
  const shift = BigInt(Number(exponent) - fraction.length + places);
  const digits = BigInt(whole + fraction);
  return shift < 0n ? digits / 10n ** -shift : digits * 10n ** shift;
}
