// A shop with a login and a cart, on Express and Passport. Every server runs this same file.
import { hostname } from "node:os";
import express from "express";
import session from "express-session";
import passport from "passport";
import LocalStrategy from "passport-local";
import { SessioncastStore } from "sessioncast/express";
import { products, renderDevices, renderPage } from "./page.mjs";

const { SESSION_SECRET, PORT = 3000, SERVER_NAME = hostname(), STATUS_URL } = process.env;
const { SHOP_HOST = "127.0.0.1" } = process.env;

// A real shop looks the user up, and compares a hash of the password.
passport.use(
  new LocalStrategy((name, password, done) => done(null, isUser(name, password) && name)),
);
passport.serializeUser((name, done) => done(null, name));
passport.deserializeUser((name, done) => done(null, name));

function isUser(name, password) {
  return typeof name === "string" && name.length <= 40 && password === "secret";
}

// With `owner`, sessioncast knows whose session each one is, and can end all of a user's.
const store = new SessioncastStore({ owner: (session) => session.passport?.user });
const sessions = session({
  store,
  secret: SESSION_SECRET, // the same on all servers
  resave: false,
  saveUninitialized: false,
  cookie: { sameSite: "lax" },
});

const app = express();
app.use(express.urlencoded());
app.use(store.consistent(sessions)); // sends the response only after the session is saved
app.use(passport.session());

app.get("/", (request, response) => {
  const { user, session, query } = request;
  const { cart = {}, loginServer } = session;
  const view = { user, cart, loginServer, notice: query.notice };
  response.set("Cache-Control", "no-store");
  response.send(renderPage({ ...view, server: SERVER_NAME, statusUrl: STATUS_URL }));
});

app.post("/cart/:product", (request, response) => {
  const { product } = request.params;
  if (!Object.hasOwn(products, product)) return response.sendStatus(404);
  const { cart = {} } = request.session;
  const count = (cart[product]?.count ?? 0) + 1;
  request.session.cart = { ...cart, [product]: { count, server: SERVER_NAME } };
  response.redirect(303, "/");
});

// Passport starts a new session at a login. Only a guest's cart is carried over into it.
app.post(
  "/login",
  (request, response, next) => {
    response.locals.cart = request.user ? undefined : request.session.cart;
    next();
  },
  passport.authenticate("local", { failureRedirect: "/?notice=refused" }),
  (request, response) => {
    const device = request.get("User-Agent")?.slice(0, 200);
    Object.assign(request.session, {
      cart: response.locals.cart,
      loginServer: SERVER_NAME,
      device,
    });
    response.redirect(303, "/");
  },
);

app.post("/logout", (request, response, next) => {
  request.logout((error) => (error ? next(error) : response.redirect(303, "/")));
});

app.post("/logout-others", async (request, response) => {
  if (!request.user) return response.sendStatus(401);
  const { complete } = await store.destroyAll(request.user, { except: request.sessionID });
  response.redirect(303, complete ? "/?notice=alone" : "/?notice=incomplete");
});

app.get("/devices", async (request, response) => {
  if (!request.user) return response.redirect(303, "/");
  const list = await store.listLogins(request.user, { current: request.sessionID });
  response.set("Cache-Control", "no-store");
  response.send(renderDevices(list));
});

// A handle ends only a session of this user, and cannot serve as a cookie.
app.post("/devices/:handle", async (request, response) => {
  if (!request.user) return response.sendStatus(401);
  const { complete } = await store.destroyLogin(request.user, request.params.handle);
  response.redirect(303, complete ? "/devices" : "/?notice=incomplete");
});

const listener = app.listen(PORT, SHOP_HOST, (error) => {
  if (error) throw error;
  process.stdout.write(`http://127.0.0.1:${listener.address().port}\n`);
});
// As the first process of a container, Node would ignore this signal.
process.once("SIGTERM", () => listener.close(() => process.exit()));
