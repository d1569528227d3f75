"""Sessions of Django in its Redis cache. Argument: the socket."""

import sys

import django
from django.conf import settings

settings.configure(
    CACHES={
        "default": {
            "BACKEND": "django.core.cache.backends.redis.RedisCache",
            "LOCATION": f"unix://{sys.argv[1]}",
        }
    },
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
)
django.setup()

from django.contrib.sessions.backends.base import UpdateError  # noqa: E402
from django.contrib.sessions.backends.cache import SessionStore  # noqa: E402

opened = None
for line in sys.stdin:
    verb, key, user, *_ = [*line.split(), "", ""]
    session = opened if verb == "save" else SessionStore(key if verb != "create" else None)
    found = session.get("user", "none")
    if verb == "create":
        session["user"] = user
        session.create()
        session["user"] = user
    if verb in ("create", "set", "save"):
        session["user"] = user
        try:
            session.save()
        except UpdateError:
            pass
    if verb == "touch":
        session.save()
    if verb == "open":
        opened = session
    if verb == "destroy":
        session.delete()
    print(session.session_key if verb == "create" else found, flush=True)
