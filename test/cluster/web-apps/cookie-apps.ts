/**
 * The same site in each framework. A middleware starts a session. `/step?end=…` then opens it again,
 * logs in between two cookies of its own, and ends as the query says. `/me` shows the session.
 */
const steps = `
  import { SessioncastStore } from "sessioncast/web";
  export const store = new SessioncastStore({ prefix: "shop:", owner: (data) => data.user });
  export const endOf = (url) => new URL(url, "http://localhost").searchParams.get("end");
  export async function begin(session) {
    session.data.csrf ??= crypto.randomUUID();
    await session.save();
  }
  export async function step(open, setCookie) {
    const [first, second] = [await open(), await open()];
    setCookie("before", "1");
    await first.login({ user: "ada", csrfAtLogin: first.data.csrf ?? null });
    second.data.needsCode = true;
    await second.save();
    setCookie("after", "1");
  }`;

const ofH3 = `
  const end = endOf(event.path);
  await step(() => store.open(event), (name, value) => setCookie(event, name, value));
  if (end === "redirect") return sendRedirect(event, "/me");
  if (end === "refusal") throw createError({ statusCode: 401 });
  if (end === "crash") throw new Error("of the test");
  return "page";`;

export const cookieApps: Readonly<Record<string, string>> = {
  "steps.js": steps,

  "app/me/route.js": `
    import { getSession } from "../sessions.js";
    export const GET = async () => Response.json((await getSession()).data);`,
  "app/step/route.js": `
    import { cookies } from "next/headers";
    import { redirect } from "next/navigation";
    import { endOf, step } from "../../steps.js";
    import { getSession } from "../sessions.js";
    export async function GET(request) {
      const [jar, end] = [await cookies(), endOf(request.url)];
      await step(getSession, (name, value) => jar.set(name, value));
      if (end === "redirect") redirect("/me");
      // Next.js sends no cookie at all if a Route Handler throws.
      return new Response("page", { status: { refusal: 401, crash: 500 }[end] ?? 200 });
    }`,
  "app/action/page.js": `
    import { cookies } from "next/headers";
    import { redirect } from "next/navigation";
    import { step } from "../../steps.js";
    import { getSession } from "../sessions.js";
    async function logIn(form) {
      "use server";
      const jar = await cookies();
      await step(getSession, (name, value) => jar.set(name, value));
      if (form.get("end") === "redirect") redirect("/account");
      throw new Error("of the test");
    }
    export default () => <form action={logIn}>
      {["redirect", "crash"].map((end) => <button key={end} id={end} name="end" value={end}>{end}</button>)}
    </form>;`,
  "app/response/step/route.js": `
    import { NextResponse } from "next/server";
    import { endOf, step, store } from "../../../steps.js";
    export async function GET(request) {
      const end = endOf(request.url);
      const status = { refusal: 401, crash: 500 }[end] ?? 200;
      const response = end === "redirect" ? NextResponse.redirect(new URL("/me", request.url)) : new NextResponse("page", { status });
      await step(() => store.open(request, response), (name, value) => response.cookies.set(name, value));
      return response;
    }`,

  "src/routes/me/+server.js":
    "export const GET = ({ locals }) => Response.json(locals.session.data);",
  "src/routes/step/+page.svelte": "page",
  "src/routes/step/+page.server.js": `
    import { error, redirect } from "@sveltejs/kit";
    import { store } from "../../hooks.server.js";
    import { begin, endOf, step } from "../../../steps.js";
    export async function load(event) {
      const end = endOf(event.url);
      await begin(event.locals.session);
      await step(() => store.open(event), (name, value) => event.cookies.set(name, value, { path: "/" }));
      if (end === "redirect") redirect(303, "/me");
      if (end === "refusal") error(401);
      if (end === "crash") throw new Error("of the test");
    }`,

  "h3-steps.js": `
    import { createServer } from "node:http";
    import { createApp, createError, eventHandler, sendRedirect, setCookie, toNodeListener } from "h3";
    import { begin, endOf, step, store } from "./steps.js";
    const app = createApp()
      .use(eventHandler(async (event) => begin(await store.open(event))))
      .use("/me", eventHandler(async (event) => (await store.open(event)).data))
      .use("/step", eventHandler(async (event) => { ${ofH3} }));
    createServer(toNodeListener(app)).listen(process.env.PORT, "127.0.0.1");`,
  "h3-next-steps.js": `
    import { createServer } from "node:http";
    import { H3, HTTPError, redirect, setCookie, toNodeHandler } from "h3-next/node";
    import { begin, endOf, step, store } from "./steps.js";
    const sendRedirect = (_, to) => redirect(to);
    const createError = (details) => new HTTPError(details);
    const app = new H3({ silent: true })
      .use(async (event) => begin(await store.open(event)))
      .get("/me", async (event) => (await store.open(event)).data)
      .get("/step", async (event) => { ${ofH3} });
    createServer(toNodeHandler(app)).listen(process.env.PORT, "127.0.0.1");`,

  "hono-steps.js": `
    import { serve } from "@hono/node-server";
    import { setCookie } from "hono/cookie";
    import { HTTPException } from "hono/http-exception";
    import app from "./hono-app.js";
    import { begin, endOf, step } from "./steps.js";
    app.use(async (c, next) => { await begin(c.var.session); await next(); });
    app.get("/me", (c) => c.json(c.var.session.data));
    app.get("/step", async (c) => {
      const end = endOf(c.req.url);
      await step(() => c.var.session, (name, value) => setCookie(c, name, value));
      if (end === "refusal") throw new HTTPException(401);
      if (end === "crash") throw new Error("of the test");
      return end === "redirect" ? c.redirect("/me") : c.text("page");
    });
    serve({ fetch: app.fetch, port: Number(process.env.PORT), hostname: "127.0.0.1" });`,

  "nuxt/package.json": '{ "type": "module" }',
  "nuxt/app/app.vue": "<template>page</template>",
  "nuxt/server/utils/steps.js": steps,
  "nuxt/server/middleware/session.js":
    "export default defineEventHandler(async (event) => begin(await store.open(event)));",
  "nuxt/server/routes/me.js":
    "export default defineEventHandler(async (event) => (await store.open(event)).data);",
  "nuxt/server/routes/step.js": `export default defineEventHandler(async (event) => { ${ofH3} });`,
  "nuxt/server/routes/visits.js": `
    export default defineEventHandler(async () => {
      const visits = ((await useStorage("sessions").getItem("visits")) ?? 0) + 1;
      await useStorage("sessions").setItem("visits", visits);
      return visits;
    });`,

  "astro/package.json": '{ "type": "module" }',
  "astro/src/steps.js": steps,
  "astro/src/middleware.js": `
    import { begin, store } from "./steps.js";
    export async function onRequest(context, next) {
      await begin(await store.open(context));
      return next();
    }`,
  "astro/src/pages/500.astro": "sorry",
  "astro/src/pages/me.js": `
    import { store } from "../steps.js";
    export const GET = async (context) => Response.json((await store.open(context)).data);`,
  "astro/src/pages/visits.js": `
    export async function GET({ session }) {
      const visits = ((await session.get("visits")) ?? 0) + 1;
      session.set("visits", visits);
      return Response.json(visits);
    }`,
  "astro/src/pages/step.astro": `---
import { endOf, step, store } from "../steps.js";
const end = endOf(Astro.url);
await step(() => store.open(Astro), (name, value) => Astro.cookies.set(name, value));
if (end === "redirect") return Astro.redirect("/me");
if (end === "refusal") return new Response(null, { status: 401 });
if (end === "crash") throw new Error("of the test");
---
page`,

  "tanstack/package.json": '{ "type": "module" }',
  "tanstack/vite.config.js": `
    import { tanstackStart } from "@tanstack/react-start/plugin/vite";
    export default { plugins: [tanstackStart()] };`,
  "tanstack/serve.js": `
    import { serve } from "@hono/node-server";
    import app from "./dist/server/server.js";
    serve({ fetch: (request) => app.fetch(request), port: Number(process.env.PORT), hostname: "127.0.0.1", overrideGlobalObjects: false });`,
  "tanstack/src/steps.js": steps,
  "tanstack/src/router.tsx": `
    import { createRouter } from "@tanstack/react-router";
    import { routeTree } from "./routeTree.gen";
    export const getRouter = () => createRouter({ routeTree });`,
  "tanstack/src/start.ts": `
    import { createMiddleware, createStart } from "@tanstack/react-start";
    import { getSession } from "./session.server.js";
    import { begin } from "./steps.js";
    const session = createMiddleware().server(async ({ next }) => {
      await begin(await getSession());
      return next();
    });
    export const startInstance = createStart(() => ({ requestMiddleware: [session] }));`,
  "tanstack/src/routes/__root.tsx": `
    import { createRootRoute, Outlet } from "@tanstack/react-router";
    export const Route = createRootRoute({ component: () => <html><body><Outlet /></body></html> });`,
  "tanstack/src/routes/me.ts": `
    import { createFileRoute } from "@tanstack/react-router";
    import { getSession } from "../session.server.js";
    export const Route = createFileRoute("/me")({
      server: { handlers: { GET: async () => Response.json((await getSession()).data) } },
    });`,
  "tanstack/src/routes/step.tsx": `
    import { createFileRoute, redirect } from "@tanstack/react-router";
    import { createServerFn } from "@tanstack/react-start";
    import { getRequest, setCookie, setResponseStatus } from "@tanstack/react-start/server";
    import { getSession } from "../session.server.js";
    import { endOf, step } from "../steps.js";
    const logIn = createServerFn().handler(async () => {
      const end = endOf(getRequest().url);
      await step(getSession, setCookie);
      if (end === "redirect") throw redirect({ href: "/me" });
      if (end === "refusal") setResponseStatus(401);
      if (end === "crash") throw new Error("of the test");
    });
    export const Route = createFileRoute("/step")({ loader: () => logIn(), component: () => "page" });`,

  "router/package.json":
    '{ "type": "module", "dependencies": { "@react-router/node": "*", "isbot": "*" } }',
  "router/vite.config.js": `
    import { reactRouter } from "@react-router/dev/vite";
    export default { plugins: [reactRouter()] };`,
  "router/app/root.jsx": `
    import { Outlet } from "react-router";
    export default () => <html><body><Outlet /></body></html>;`,
  "router/app/routes.js":
    'export default ["account", "me", "step"].map((path) => ({ path, file: "routes/" + path + ".js" }));',
  "router/app/routes/me.js": `
    import { getSession } from "../sessions.server.js";
    export const loader = async ({ request }) => Response.json((await getSession(request.headers.get("Cookie"))).data);`,
  // In React Router the app sends the cookie itself.
  "router/app/routes/step.js": `
    import { commitSession, getSession, regenerateSession } from "../sessions.server.js";
    export async function loader({ request }) {
      const session = await getSession(request.headers.get("Cookie"));
      await regenerateSession(session);
      for (const [key, value] of Object.entries({ csrf: "token", csrfAtLogin: "token", user: "ada", needsCode: true })) session.set(key, value);
      const cookies = ["before=1", await commitSession(session), "after=1"].map((line) => ["Set-Cookie", line]);
      const status = { redirect: 302, refusal: 401, crash: 500 }[new URL(request.url).searchParams.get("end")];
      const response = new Response("page", { status, headers: [...cookies, ["Location", "/me"]] });
      if (status) throw response;
      return response;
    }`,
};
