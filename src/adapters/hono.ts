import { hiddenField } from "../base/hidden-field.ts";
import type { WebRequest } from "./web/web-exchange.ts";
import { type WebSession, SessioncastStore as WebStore } from "./web.ts";

export type { SessioncastStoreOptions, WebSession } from "./web.ts";

/** Declares the type of `c.var.session`: `new Hono<SessionEnv<{ user: string }>>()`. */
export type SessionEnv<Data extends object = Record<string, unknown>> = {
  Variables: { session: WebSession<Data> };
};

/** The parts of Hono's context that are used. */
interface Context {
  readonly req: { readonly raw: WebRequest };
  // biome-ignore lint/suspicious/noExplicitAny: the type of the variables is the app's
  set(name: any, value: any): unknown;
  header(name: string, value: string, options: { append: boolean }): unknown;
}

/** Sessions for Hono, which has no store interface of its own. */
export class SessioncastStore<
  Data extends object = Record<string, unknown>,
> extends WebStore<Data> {
  readonly #served = hiddenField<WebSession<Data>>();

  /** Sets `c.var.session`, and saves the session before the response is sent. */
  readonly middleware = async (context: Context, next: () => Promise<void>): Promise<void> => {
    // An app and its sub-app may both use the middleware, with that of another store in between.
    const served = this.#served.get(context);
    if (served !== undefined) {
      context.set("session", served);
      return next();
    }
    const cookies: string[] = [];
    const session = await this.open(context.req.raw, { append: (_, line) => cookies.push(line) });
    this.#served.set(context, session);
    context.set("session", session);
    try {
      await next();
      await session.save();
    } finally {
      // Hono drops headers that were set before a handler returns a `Response` of its own.
      for (const line of cookies) context.header("Set-Cookie", line, { append: true });
    }
  };
}
