"""Flask with Flask-Session and Flask-Login. The argument is the port."""
import os
import socket
import sys

import flask
import flask_login

app = flask.Flask("shop")
app.secret_key = "the same on both servers"
# The test puts the manual's code here.


class User(flask_login.UserMixin):
    def __init__(self, name):
        self.id = name


flask_login.LoginManager(app).user_loader(User)


@app.get("/<page>")
def show(page):
    if page == "login":
        # With this left in it, the session is not empty after a logout, and keeps its key.
        flask.session["csrf_token"] = "of the login form"
        flask_login.login_user(User(flask.request.args["user"]))
    elif page == "logout":
        flask_login.logout_user()
    elif page == "slow":
        with socket.create_connection(("127.0.0.1", os.environ["GATE_PORT"])) as gate:
            gate.recv(1)
        flask.session["cart"] = "book"
    return flask_login.current_user.get_id() or "nobody"


app.run("127.0.0.1", int(sys.argv[1]))
