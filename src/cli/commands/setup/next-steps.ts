/** What `setup` leaves to the operator: the other servers, the firewall and the app. */
import { lstatSync, readFileSync, realpathSync } from "node:fs";
import { join, resolve } from "node:path";
import { shellWord } from "../../../base/shell-word.ts";
import type { Configuration } from "../../../configuration/configuration.ts";
import { programRoot } from "../../../files/program-files.ts";
import { requirePath } from "../../../files/typed-path.ts";
import { isPackaged, packaged } from "../../service/shipped-units.ts";
import { usersIn } from "./account-steps.ts";
import { joinFilePath } from "./join-file.ts";
import { phpBlock } from "./php-block.ts";
import { phpSites } from "./php-sites.ts";
import type { Plan, Wishes } from "./plan.ts";
import { redisAddress } from "./unit-steps.ts";

const config = isPackaged ? packaged.config : join(programRoot, "config");

/** The lines for one stack. They are not indented, so that they can be pasted anywhere. */
interface Block {
  readonly heading: string;
  readonly lines: readonly string[];
  /** The shell commands for each site. */
  readonly sites?: readonly { readonly title: string; readonly commands: readonly string[] }[];
  readonly guide: string;
}

export function nextSteps({ configuration, choices }: Plan, wishes: Wishes): string {
  const access = choices.appUser
    ? `The group sessioncast has ${choices.appUser}. An app gets it when it is restarted. Under PM2, log in anew and run pm2 update. A daemon that starts as root and changes its user by itself may not get it: add SupplementaryGroups=sessioncast to [Service] in its unit.`
    : "The app's user must be in the group sessioncast; --app-user adds it.";
  const appUsers = usersIn(choices.appUser);
  const { heading, lines, sites = [], guide } = forApp(configuration.local, wishes, appUsers);
  const copy = copyOf(wishes);
  const removal = copy === undefined ? [] : [`rm -f ${shellWord(copy)}`];
  const paragraphs = [
    wishes.join === undefined && forServers(configuration),
    copy &&
      `Delete your copy ${copy}, since it holds the key${sites.length > 0 ? "; the block below does" : ""}.`,
    access,
    heading,
    lines.join("\n"),
    // As one command, a block stops at a failure, and apt cannot take the later lines for its input.
    ...sites.flatMap(({ title, commands }) => [title, [...removal, ...commands].join(" &&\n")]),
    `Failover: ${config}/manual/${guide}\nOther stacks: ${config}/manual/README.md`,
  ];
  return `\n${paragraphs.filter(Boolean).join("\n\n")}`;
}

/** Returns the path of the copied join file, unless it came through a pipe or is the server's own. */
function copyOf({ join: typed }: Wishes): string | undefined {
  if (typed === undefined) return undefined;
  const path = resolve(requirePath(typed, "the join file"));
  const isFile = lstatSync(path, { throwIfNoEntry: false })?.isFile();
  return isFile && realpathSync(path) !== realpathSync(joinFilePath) ? path : undefined;
}

function forServers({ gossip }: Configuration): string {
  return [
    `To add a server, let UDP port ${gossip.port} pass, copy this private file, and run setup there:`,
    `scp -p ${joinFilePath} SERVER:`,
    "sessioncast setup --join ~/join",
  ].join("\n  ");
}

/**
 * Chooses the example by how apps connect. If both the socket and the port are on, the option that
 * was just given decides.
 */
function forApp(local: Configuration["local"], wishes: Wishes, appUsers: string[]): Block {
  const hasPort = local.redisPort !== "";
  const isPortMeant = wishes.redisPort !== undefined && wishes.redisSocket !== true;
  if (local.redisSocket !== "" && !(hasPort && isPortMeant))
    return forPhp(local.redisSocket, appUsers);
  return hasPort ? forSpring(local) : forExpress;
}

function forPhp(socket: string, appUsers: string[]): Block {
  const address = `Redis clients connect to unix://${socket}.`;
  const all = phpSites();
  const guide = "stacks/php.md";
  if (all.length === 0) {
    const heading = `${address} For PHP on Debian or Ubuntu, set up a pool of php-fpm without chroot, and repeat this command.`;
    return { heading, lines: [], guide };
  }
  const ofUser = all.filter(({ user }) => user === undefined || appUsers.includes(user));
  const sites = (ofUser.length > 0 ? ofUser : all).map((site) => {
    const { remarks, commands } = phpBlock(site, config, socket);
    const { name, file, user } = site;
    const access =
      user && !appUsers.includes(user) ? [`usermod -aG sessioncast ${shellWord(user)}`] : [];
    const title = [...remarks, `For the PHP site ${name} in ${file}, paste this as root:`].join(
      "\n",
    );
    return { title, commands: [...access, ...commands] };
  });
  const choice =
    " Paste only the blocks of your site; in Apache, HTTPS may have its own. Two sites share their sessions, unless the second adds a prefix such as &prefix=blog: to its session.save_path. The sidecars then need SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES='connection=blog:*'.";
  return { heading: address + (all.length > 1 ? choice : ""), lines: [], sites, guide };
}

function forSpring(local: Configuration["local"]): Block {
  const address = redisAddress(local);
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  const example = join(config, "examples/spring-boot/src/main/resources/application.properties");
  // The lines come from the example, because that is what the tests run.
  const properties = readFileSync(example, "utf8").match(/^spring\..*/gm) ?? [];
  return {
    heading: `Redis clients connect to ${address}, with the password in ${local.redisPasswordFile}. For Spring Boot, paste this into application.properties:`,
    lines: [
      "# If the app uses Redis or @EnableCaching, read the guide first: these lines would move those too.",
      "# The app needs the dependency spring-boot-starter-session-data-redis. Its unit passes the password",
      `# with LoadCredential=REDIS_PASSWORD:${local.redisPasswordFile} and, after the jar's name,`,
      `# --spring.config.import=configtree:\${CREDENTIALS_DIRECTORY}/`,
      "# Remove any spring.data.redis.url, which would win. Each app needs its own database; keep one that it has.",
      ...properties.map((line) =>
        line.replace("=127.0.0.1", `=${host}`).replace("=6379", `=${port}`),
      ),
    ],
    guide: "stacks/spring-boot.md",
  };
}

const forExpress: Block = {
  heading:
    "Node apps find the sidecar by themselves; others need --redis-socket or --redis-port. For Express, paste this:",
  lines: [
    'import session from "express-session";',
    'import { SessioncastStore } from "sessioncast/express";',
    "const store = new SessioncastStore();",
    "const secret = process.env.SESSION_SECRET; // the same on all servers",
    "app.use(store.consistent(session({ store, secret, resave: false, saveUninitialized: false })));",
  ],
  guide: "node-frameworks.md",
};
