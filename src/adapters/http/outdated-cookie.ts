/** Frameworks resend the id that a request came with, even if a login has replaced it since. */
import type { HttpResponse } from "./http-response.ts";

type HeaderHolder = Pick<HttpResponse, "getHeader">;

function linesOf(response: HeaderHolder): string[] {
  return [response.getHeader("set-cookie") ?? []].flat().map(String);
}

function names(line: string, id: string): boolean {
  return line.includes(id) || line.includes(encodeURIComponent(id));
}

export function hasCookieWith(response: HeaderHolder, id: string): boolean {
  return linesOf(response).some((line) => names(line, id));
}

/** Removes the cookie that has this id from a response, and its signature. */
export function dropCookie(response: HttpResponse, id: string): void {
  const outdated = linesOf(response)
    .filter((line) => names(line, id))
    .map(nameOf);
  if (outdated.length > 0) response.setHeader("Set-Cookie", cookiesExcept(response, outdated));
}

/** Returns the `Set-Cookie` lines of a response without the cookies of these names. */
export function cookiesExcept(response: HeaderHolder, cookieNames: readonly string[]): string[] {
  return linesOf(response).filter((line) => !cookieNames.includes(nameOf(line)));
}

/** Returns a cookie's name. Koa's signature cookie, `<name>.sig`, counts as the same cookie. */
function nameOf(line: string): string {
  return line.slice(0, line.indexOf("=")).replace(/\.sig$/, "");
}
