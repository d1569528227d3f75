"""Flask with Flask-Session and Flask-Login."""
import os
import socket

import flask
import flask_login

app = flask.Flask("shop")
app.secret_key = "the same on both servers"
if "IDLE_SECONDS" in os.environ:
    app.config["PERMANENT_SESSION_LIFETIME"] = int(os.environ["IDLE_SECONDS"])
# The test puts the manual's code here.


class User(flask_login.UserMixin):
    def __init__(self, name):
        self.id = name


flask_login.LoginManager(app).user_loader(User)


@app.get("/")
def plain():
    return "welcome"


@app.route("/<page>", methods=["GET", "POST"])
def show(page):
    query = flask.request.args
    if "wait" in query:
        with socket.create_connection(("127.0.0.1", os.environ["GATE_PORT"])) as gate:
            gate.recv(1)
    if page == "login":
        flask_login.login_user(User(query["user"]))
        # Flask-Session's default makes every session permanent, so a site that had it lacks this line.
        if "IDLE_SECONDS" in os.environ and "HAD_FLASK_SESSION" not in os.environ:
            flask.session.permanent = True
    elif page == "logout":
        flask_login.logout_user()
        # The session is empty at the logout, and this message would then keep its key.
        flask.flash("Bye")
    elif page == "put":
        flask.session[query["key"]] = "saved"
    elif page == "get":
        return flask.session.get(query["key"], "missing")
    elif page == "scheme":
        return flask.request.scheme
    elif page == "upload":
        return str(len(flask.request.data))
    elif page == "throw":
        raise RuntimeError("a bug")
    return flask_login.current_user.get_id() or "nobody"
