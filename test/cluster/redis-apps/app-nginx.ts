import { userInfo } from "node:os";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import type { AppSite, Server } from "./app-site.ts";

/** Starts an nginx that has these directives for all paths, and returns its port. */
export async function startNginx(site: AppSite, server: Server, location: string): Promise<number> {
  const port = await freeTcpPort();
  const temporary = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"];
  const nginx = `daemon off; user ${userInfo().username}; pid nginx.pid; error_log stderr; events {}
    http { access_log off; ${temporary.map((kind) => `${kind}_temp_path ${kind};`).join(" ")}
      server { listen 127.0.0.1:${port}; location / { ${location} } } }`;
  const file = site.write(server, "nginx.conf", nginx);
  return await site.start(server, port, ["nginx", "-p", server.home, "-c", file]);
}
