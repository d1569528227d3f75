"""Django in one file."""
import os
import socket

from django.core.cache import cache
from django.core.management import execute_from_command_line
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import re_path

SECRET_KEY = "the same on both servers"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = __name__
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite3"}}
INSTALLED_APPS = ["django.contrib.sessions"]
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware"]
if "IDLE_SECONDS" in os.environ:
    SESSION_COOKIE_AGE = int(os.environ["IDLE_SECONDS"])
    SESSION_SAVE_EVERY_REQUEST = True
# The test puts the manual's code here.


def show(request, page):
    if page == "":
        return "welcome"
    user = request.session.get("user", "nobody")
    if "wait" in request.GET:
        with socket.create_connection(("127.0.0.1", os.environ["GATE_PORT"])) as gate:
            gate.recv(1)
    if page == "login":
        request.session.cycle_key()
        user = request.session["user"] = request.GET["user"]
    elif page == "put":
        request.session[request.GET["key"]] = "saved"
    elif page == "get":
        return request.session.get(request.GET["key"], "missing")
    elif page == "scheme":
        return request.scheme
    elif page == "upload":
        return len(request.body)
    elif page == "cache":
        cache.set("feed", "x" * 2_000_000)
        return len(cache.get("feed"))
    elif page == "throw":
        raise RuntimeError("a bug")
    return user


urlpatterns = [re_path("(.*)", lambda request, page: HttpResponse(show(request, page)))]
os.environ["DJANGO_SETTINGS_MODULE"] = __name__
execute_from_command_line(["shop", "migrate"])
application = get_wsgi_application()
