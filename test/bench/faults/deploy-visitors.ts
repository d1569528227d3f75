import { setTimeout as pause } from "node:timers/promises";
import { Browser, type Page } from "../../support/frameworks/shop-process.ts";
import type { Pod } from "../../support/pods/pod.ts";
import type { PodCluster } from "../../support/pods/pod-cluster.ts";
import { pipelined } from "../measure.ts";

export interface VisitorOptions {
  readonly visitors: number;
  /** The pause between an answer and the same user's next request. Replication is asynchronous. */
  readonly thinkMs: number;
}

interface User {
  readonly name: string;
  /** Keeps its cookie after the logout, as a thief of the cookie would. */
  readonly browser: Browser;
  isLoggedIn: boolean;
  /** When and where the user last logged in or out. */
  since?: string;
}

export class Tally {
  requests = 0;
  logins = 0;
  logouts = 0;
  loggedOut = 0;
  logoutsIgnored = 0;
  failedRequests = 0;
}

/** Users who log in, view pages and log out through the load balancer. Nothing is retried. */
export class Visitors {
  /** One line for each wrong answer, with its time and its pod. */
  readonly faults: string[] = [];
  readonly #cluster: PodCluster;
  readonly #options: VisitorOptions;
  /** A user leaves this set at the first wrong answer, and so counts once. */
  readonly #users = new Set<User>();
  /** Users who are logged in and away, in the order in which they come back. */
  readonly #idle: User[] = [];
  #tally = new Tally();
  #names = 0;
  #isRunning = false;

  constructor(cluster: PodCluster, options: VisitorOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** Logs users in, so that the first deploy has sessions to lose. */
  async populate(count: number): Promise<void> {
    await pipelined(count, 32, async () => this.#idle.push(await this.#logIn()));
    await pause(this.#options.thinkMs);
  }

  /** Sends requests during a deploy, and then checks every user that the cluster has ever had. */
  async during(deploy: () => Promise<unknown>): Promise<Tally> {
    const { visitors, thinkMs } = this.#options;
    this.#isRunning = true;
    const loops = Array.from({ length: visitors }, async (_, index) => {
      await pause((index / visitors) * thinkMs);
      for (let turn = index; this.#isRunning; turn++) {
        await (turn % 2 === 0 ? this.#arrive() : this.#leave());
      }
    });
    try {
      await deploy();
    } finally {
      this.#isRunning = false;
      await Promise.all(loops);
    }
    const users = [...this.#users];
    await pipelined(users.length, 4, (index) => this.#request(users[index] as User, "GET", "/"));
    const tally = this.#tally;
    this.#tally = new Tally();
    return tally;
  }

  async #arrive(): Promise<void> {
    const user = await this.#logIn();
    await pause(this.#options.thinkMs);
    await this.#view(user);
    await this.#view(user);
    this.#idle.push(user);
  }

  async #leave(): Promise<void> {
    const user = this.#idle.shift();
    if (user === undefined) return;
    await this.#view(user);
    if (!this.#users.has(user)) return;
    user.isLoggedIn = false;
    this.#tally.logouts += 1;
    await this.#request(user, "POST", "/logout");
    await pause(this.#options.thinkMs);
    await this.#view(user);
  }

  async #logIn(): Promise<User> {
    const user = { name: `user-${this.#names++}`, browser: new Browser(), isLoggedIn: true };
    this.#users.add(user);
    this.#tally.logins += 1;
    await this.#request(user, "POST", `/login/${user.name}`);
    return user;
  }

  async #view(user: User): Promise<void> {
    if (!this.#isRunning || !this.#users.has(user)) return;
    await this.#request(user, "GET", `/page/${this.#tally.requests}`);
    await pause(this.#options.thinkMs);
  }

  async #request(user: User, method: string, path: string): Promise<void> {
    let pod: Pod | undefined;
    const fault = (kind: keyof Tally, detail = "") => {
      this.#tally[kind] += 1;
      this.#users.delete(user);
      const request = `${user.name} (since ${user.since}) ${method} ${path} on ${pod?.name}`;
      this.faults.push(`${new Date().toISOString()} ${kind}: ${request} ${detail}`);
    };
    this.#tally.requests += 1;
    try {
      pod = this.#cluster.route();
      const { status, body } = await user.browser.send(pod, method, path);
      if (status !== 200) throw new Error(`status ${status}, ${body}`);
      if (body === undefined) throw new Error("the answer broke off");
      if (method === "POST") user.since = `${new Date().toISOString()} on ${pod.name}`;
      if ((body as Page).user === (user.isLoggedIn ? user.name : null)) return;
      fault(user.isLoggedIn ? "loggedOut" : "logoutsIgnored");
    } catch (error) {
      fault("failedRequests", String(error));
    }
  }
}
