import { once } from "node:events";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import passport from "passport";

// The test puts the manual's code here.
passport.serializeUser((name, done) => done(null, name));
passport.deserializeUser((name, done) => done(null, name));
app.use(passport.session());
app.use(async ({ query }, _, next) => {
  if (query.wait) await once(connect(process.env.GATE_PORT, "127.0.0.1").resume(), "end");
  next();
});
app.get("/", (_, response) => response.send("welcome"));
app.get("/login", (request, _, next) => request.login(request.query.user, next));
app.get("/logout", (request, _, next) => request.logout(next));
app.get("/put", (request, _, next) => {
  request.session[request.query.key] = "saved";
  next();
});
app.get("/get", ({ session, query }, response) => response.send(session[query.key] ?? "missing"));
app.post("/upload", async (request, response) => response.json((await buffer(request)).length));
app.get("/throw", () => Promise.reject(new Error("a bug")));
app.use((request, response) => response.send(request.user ?? "nobody"));
app.listen(process.env.PORT, "127.0.0.1");
