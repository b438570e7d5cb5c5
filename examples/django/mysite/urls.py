"""The order form, the admin and the dashboard."""

from django.contrib import admin
from django.urls import include, path
from shop.views import orders

urlpatterns = [
    path("", orders),
    path("admin/", admin.site.urls),
    path("jobs/", include("pgq_sql.django.urls")),
]
