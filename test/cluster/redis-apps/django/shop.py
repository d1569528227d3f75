"""A Django site with its admin. The test writes the settings of the manual to stores.py."""
import os
import sys

from django.core.management import execute_from_command_line

sys.path.insert(0, os.getcwd())
from stores import *

# This site has chosen to keep its small cache in the sidecar too.
CACHES["default"] = CACHES["sessions"] | {"LOCATION": CACHES["sessions"]["LOCATION"].replace("db=0", "db=1")}

SECRET_KEY = "the same on both servers"
ALLOWED_HOSTS = ["shop.test"]
ROOT_URLCONF = "shop_urls"
STATIC_URL = "/static/"
# A cached page is found by its URL, so both servers need the name that the balancer has.
USE_X_FORWARDED_HOST = True
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "../users.sqlite3"}}
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
INSTALLED_APPS = [
    f"django.contrib.{app}" for app in ["admin", "auth", "contenttypes", "sessions", "messages"]
]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
MESSAGE_STORAGE = "django.contrib.messages.storage.session.SessionStorage"
TEMPLATES = [{
    "BACKEND": "django.template.backends.django.DjangoTemplates",
    "APP_DIRS": True,
    "OPTIONS": {"context_processors": [
        "django.template.context_processors.request",
        "django.contrib.auth.context_processors.auth",
        "django.contrib.messages.context_processors.messages",
    ]},
}]
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler", "level": "ERROR"}},
    "root": {"handlers": ["console"]},
}

if __name__ == "__main__":
    os.environ["DJANGO_SETTINGS_MODULE"] = "shop"
    execute_from_command_line()
