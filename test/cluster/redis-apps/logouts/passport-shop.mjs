import { once } from "node:events";
import { connect } from "node:net";
import passport from "passport";

// The test puts the manual's code here.
passport.serializeUser((name, done) => done(null, name));
passport.deserializeUser((name, done) => done(null, name));
app.use(passport.session());
app.get("/login", (request, _, next) => request.login(request.query.user, next));
app.get("/logout", (request, _, next) => request.logout(next));
app.get("/slow", async (request, _, next) => {
  await once(connect(process.env.GATE_PORT, "127.0.0.1").resume(), "end");
  request.session.cart = "book";
  next();
});
app.use((request, response) => response.send(request.user ?? "nobody"));
app.listen(process.env.PORT, "127.0.0.1");
