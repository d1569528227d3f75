"""Sessions of Flask-Session. Argument: the socket."""

import sys

import redis
from flask import Flask
from flask_session import Session

app = Flask("app")
app.config["SESSION_TYPE"] = "redis"
app.config["SESSION_REDIS"] = redis.Redis.from_url(f"unix://{sys.argv[1]}")
Session(app)

opened = None
for line in sys.stdin:
    verb, key, user, *_ = [*line.split(), "", ""]
    # A context reads the session of its cookie at once; the one to save was read before.
    headers = {} if verb in ("create", "save") else {"Cookie": f"session={key}"}
    with app.test_request_context(headers=headers) as context:
        interface = app.session_interface
        session = opened if verb == "save" else interface.open_session(app, context.request)
        found = session.get("user", "none")
        if verb == "destroy":
            session.clear()
        if verb in ("create", "set", "save"):
            session["user"] = user
        if verb == "open":
            opened = session
        elif verb != "get":
            interface.save_session(app, session, app.response_class())
    print(session.sid if verb == "create" else found, flush=True)
