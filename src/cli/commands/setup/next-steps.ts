/** What `setup` leaves to the operator: the other servers, the firewall and the app. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../../base/shell-word.ts";
import type { Configuration } from "../../../configuration/configuration.ts";
import { isPackaged, packaged, programRoot } from "../../service/shipped-units.ts";
import { joinFile } from "./join-file.ts";
import type { Wishes } from "./plan.ts";
import { redisAddress } from "./unit-steps.ts";

const config = isPackaged ? packaged.config : join(programRoot, "config");

export function nextSteps(configuration: Configuration, wishes: Wishes): string {
  const access = wishes.appUser
    ? `Restart the app once, so that ${wishes.appUser} has the group sessioncast.`
    : "The app's user must be in the group sessioncast; --app-user adds it.";
  const paragraphs = [forServers(configuration, wishes), [access], ...forApps(configuration.local)];
  return paragraphs.map((lines) => `\n${lines.join("\n  ")}`).join("\n");
}

function forServers({ gossip, local, sessions }: Configuration, wishes: Wishes): string[] {
  if (wishes.join !== undefined)
    return [`Delete your copy ${wishes.join}, since it holds the key.`];
  const options = [
    wishes.appUser && `--app-user ${shellWord(wishes.appUser)}`,
    local.redisSocket && "--redis-socket",
    local.redisPort && `--redis-port ${shellWord(local.redisPort)}`,
    sessions.directory === "" && "--no-disk",
    "--join ~/join",
  ];
  return [
    `To add a server, let UDP port ${gossip.port} pass, copy this private file, and run setup there:`,
    `scp -p ${joinFile} SERVER:`,
    `sessioncast setup ${options.filter(Boolean).join(" ")}`,
  ];
}

function forApps(local: Configuration["local"]): string[][] {
  const address = redisAddress(local);
  const paragraphs: string[][] = [];
  if (local.redisSocket !== "") {
    paragraphs.push(
      [
        `Redis clients connect to unix://${local.redisSocket}. For PHP, run:`,
        `install -D -m 644 ${config}/php-prepend.php /etc/php/php-prepend.php`,
      ],
      [
        "Then add to php.ini:",
        ...exampleLines("php/php.ini", /^\w.*/gm).map((line) =>
          line.replace("/run/sessioncast/redis.sock", local.redisSocket),
        ),
      ],
    );
  }
  if (address !== "") {
    paragraphs.push([
      `Redis clients connect to ${address}, with the REDIS_PASSWORD in ${local.redisPasswordFile}. For Spring Boot:`,
      ...exampleLines("spring-boot/src/main/resources/application.properties", /^spring\..*/gm).map(
        (line) => line.replace("127.0.0.1:6379", address),
      ),
    ]);
  }
  const forNode = [
    "Node apps find the sidecar by themselves; others need --redis-socket or --redis-port. For Express:",
    'import { SessioncastStore } from "sessioncast/express";',
    "const store = new SessioncastStore();",
    "app.use(store.consistent(session({ store, secret, resave: false, saveUninitialized: false })));",
  ];
  const guide = paragraphs.length > 0 ? "redis-clients.md" : "node-frameworks.md";
  const more = [`Failover and other frameworks: ${config}/manual/${guide}`];
  return [...(paragraphs.length > 0 ? paragraphs : [forNode]), more];
}

/** The lines come from the examples, because those are what the tests run. */
function exampleLines(path: string, pattern: RegExp): string[] {
  return readFileSync(join(config, "examples", path), "utf8").match(pattern) ?? [];
}
