/** What the apps need beside the examples of the manual. */
export const files: Readonly<Record<string, string>> = {
  "next.config.js": "export default { cacheComponents: true, experimental: { cpus: 1 } };",
  "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;",
  "app/page.js": `
    import { Suspense } from "react";
    import { login, logout } from "./actions.js";
    import { getSession } from "./sessions.js";
    async function add() {
      "use server";
      const session = await getSession();
      session.data.books = (session.data.books ?? 0) + 1;
      await session.save();
    }
    async function Shop() {
      const { user = "nobody", books = 0, csrf } = (await getSession()).data;
      return <main data-csrf={csrf}>
        <p>{user + " " + books}</p>
        <form action={add}><button id="add">add</button></form>
        <form action={login}><input name="user" defaultValue="ada" /><button id="login">in</button></form>
        <form action={logout}><button id="logout">out</button></form>
      </main>;
    }
    export default () => <Suspense><Shop /></Suspense>;`,
  "pages/api/visits.js": `
    import { SessioncastStore } from "sessioncast/web";
    const store = new SessioncastStore({ prefix: "" });
    export default async function handler(req, res) {
      const session = await store.open(req, res);
      await session.login({ visits: (session.data.visits ?? 0) + 1 });
      res.json(session.data.visits);
    }`,
  "vite.config.js": `
    import adapter from "@sveltejs/adapter-node";
    import { sveltekit } from "@sveltejs/kit/vite";
    export default { plugins: [sveltekit({ adapter: adapter() })] };`,
  "vitest.config.js":
    'export default { test: { include: ["*.vitest.test.js"], testTimeout: 60000 } };',
  "src/app.html":
    "<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>",
  "src/routes/+page.svelte": `
    <script>let { data } = $props();</script>
    <p>{data.user ?? "nobody"}</p>
    <form method="POST" action="?/login"><input name="user" value="ada" /><button id="login">in</button></form>
    <form method="POST" action="?/logout"><button id="logout">out</button></form>`,
  "nest-app.js": `
    import "reflect-metadata";
    import { Controller, Get, Module, Session } from "@nestjs/common";
    import { NestFactory } from "@nestjs/core";
    import { useSessions } from "./nest-sessions.js";
    class Visits {
      count(session) { return (session.visits = (session.visits ?? 0) + 1); }
    }
    Session()(Visits.prototype, "count", 0);
    Get("/visits")(Visits.prototype, "count", Object.getOwnPropertyDescriptor(Visits.prototype, "count"));
    Controller()(Visits);
    class App {}
    Module({ controllers: [Visits] })(App);
    const app = await NestFactory.create(App, { logger: false });
    useSessions(app, "of the test");
    await app.listen(process.env.PORT, "127.0.0.1");`,
  ...Object.fromEntries(
    Object.entries({
      h3: 'import { createApp, eventHandler, toNodeListener as listener } from "h3"; const app = createApp().use(eventHandler(visit));',
      "h3-next":
        'import { H3, toNodeHandler as listener } from "h3-next/node"; const app = new H3({ silent: true }).all("/**", visit);',
    }).map(([name, app]) => [
      `${name}-app.js`,
      `${app}
      import { createServer } from "node:http";
      import { SessioncastStore } from "sessioncast/web";
      async function visit(event) {
        const session = await new SessioncastStore({ prefix: "" }).open(event);
        await session.login({ visits: (session.data.visits ?? 0) + 1 });
        return session.data.visits;
      }
      createServer(listener(app)).listen(process.env.PORT, "127.0.0.1");`,
    ]),
  ),
};
