import os
import socket
from uuid import uuid4

from django.contrib import admin
from django.core.cache import cache
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.cache import cache_page


def hit(request):
    cache.add("hits", 0, 3600)
    return HttpResponse(str(cache.incr("hits")))


def prices(request):
    if "fill" in request.GET:
        cache.set_many({"tea": 3, "cake": 4}, 3600)
        cache.touch("tea", None)
    return HttpResponse(str(sum(cache.get_many(["tea", "cake"]).values())))


def slow(request):
    request.session["cart"] = "book"
    with socket.create_connection(("127.0.0.1", os.environ["GATE_PORT"])) as gate:
        gate.recv(1)
    return HttpResponse("done")


urlpatterns = [
    path("admin/", admin.site.urls),
    path("me", lambda request: HttpResponse(str(request.user))),
    path("page", cache_page(3600)(lambda request: HttpResponse(uuid4().hex * 200))),
    path("slow", slow),
    path("hit", hit),
    path("prices", prices),
    path("clear", lambda request: HttpResponse(str(cache.clear()))),
]
