/** Frameworks send the id that a request came with, also if a login has replaced it meanwhile. */

interface HeaderHolder {
  getHeader(name: string): unknown;
}

function linesOf(response: HeaderHolder): string[] {
  return [response.getHeader("set-cookie") ?? []].flat().map(String);
}

function names(line: string, id: string): boolean {
  return line.includes(id) || line.includes(encodeURIComponent(id));
}

export function hasCookieWith(response: HeaderHolder, id: string): boolean {
  return linesOf(response).some((line) => names(line, id));
}

/** Returns the `Set-Cookie` lines of a response without the cookie that has this id, and its signature. */
export function cookiesWithout(response: HeaderHolder, id: string): string[] {
  const lines = linesOf(response);
  const nameOf = (line: string) => line.slice(0, line.indexOf("=")).replace(/\.sig$/, "");
  const outdated = lines.filter((line) => names(line, id)).map(nameOf);
  return lines.filter((line) => !outdated.includes(nameOf(line)));
}
