/** oauth2-proxy with the settings of the manual, and a provider for it. */
import { strict as assert } from "node:assert";
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { build, built } from "./app-builds.ts";
import type { AppSite, Server } from "./app-site.ts";
import type { Visitor } from "./visitor.ts";

const module = "github.com/oauth2-proxy/oauth2-proxy/v7@v7.15.6";
export const prepareProxy = () =>
  build(["go", "version"], ["env", `GOBIN=${built}`, "go", "install", module]);

/** An OpenID provider. The code of a login is the user's name, and a refresh token works once. */
export async function startProvider(beforeRefresh = async () => {}) {
  const port = await freeTcpPort();
  const issuer = `http://127.0.0.1:${port}`;
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const unused = new Map<string, string>();
  const seen = { refreshed: [] as string[], refused: 0 };
  const tokensOf = (user: string) => {
    const exp = Math.floor(Date.now() / 1_000) + 3_600;
    const claims = { iss: issuer, aud: "shop", sub: user, email: `${user}@shop.test`, exp };
    const signed = [{ alg: "RS256" }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const signature = sign("sha256", Buffer.from(signed), privateKey).toString("base64url");
    const refresh = randomUUID();
    unused.set(refresh, user);
    const tokens = { id_token: `${signed}.${signature}`, refresh_token: refresh };
    return { ...tokens, access_token: "access", token_type: "Bearer", expires_in: 3_600 };
  };
  const server = createServer(async (request, response) => {
    const form = new URLSearchParams(await text(request));
    const answer = (body: object) =>
      response.setHeader("content-type", "application/json").end(JSON.stringify(body));
    if (request.url === "/keys") return answer({ keys: [publicKey.export({ format: "jwk" })] });
    if (request.url !== "/token") {
      const urls = { authorization_endpoint: `${issuer}/auth`, token_endpoint: `${issuer}/token` };
      return answer({ issuer, jwks_uri: `${issuer}/keys`, ...urls });
    }
    const refresh = form.get("refresh_token");
    if (refresh === null) return answer(tokensOf(String(form.get("code"))));
    const user = unused.get(refresh);
    unused.delete(refresh);
    await beforeRefresh();
    if (user === undefined) seen.refused += 1;
    else seen.refreshed.push(user);
    response.statusCode = user === undefined ? 400 : 200;
    return answer(user === undefined ? { error: "invalid_grant" } : tokensOf(user));
  });
  await once(server.listen(port, "127.0.0.1").unref(), "listening");
  return { issuer, seen };
}

export async function startProxy(
  site: AppSite,
  server: Server,
  issuer: string,
  refreshAfter = "2s",
): Promise<number> {
  const port = await freeTcpPort();
  const file = site.write(
    server,
    "proxy.cfg",
    site.snippet(server, "others", "session_store_type"),
  );
  const flags = [
    ...[`config=${file}`, `http-address=127.0.0.1:${port}`, "upstream=static://200"],
    ...["provider=oidc", `oidc-issuer-url=${issuer}`, "client-id=shop", "client-secret=shop"],
    ...["email-domain=*", `cookie-secret=${site.password}`, `cookie-refresh=${refreshAfter}`],
  ];
  const argv = [join(built, "oauth2-proxy"), ...flags.map((flag) => `--${flag}`)];
  return await site.start(server, port, argv);
}

export async function logInAtProxy(visitor: Visitor, name: string): Promise<void> {
  const start = await visitor.visit("/oauth2/start");
  const [, state] = /state=([^&"]*)/.exec(start.text) ?? [];
  assert.equal((await visitor.visit(`/oauth2/callback?code=${name}&state=${state}`)).status, 302);
}
