"""The dashboard's URLs: `path("jobs/", include("pgq_sql.django.urls"))`. Requires the `web` extra.

`reverse("pgq_sql:dashboard")` returns the URL of the overview.
"""

from django.urls import path, re_path

from ..web._routes import SECTIONS
from ._dashboard import dashboard

__all__ = ["app_name", "urlpatterns"]

app_name = "pgq_sql"
# Other URLs under the same prefix, such as that of the login page, remain the project's.
urlpatterns = [
    path("", dashboard, name="dashboard"),
    re_path(rf"^(?P<pgq_page>(?:{'|'.join(SECTIONS)})(?:/.*)?)\Z", dashboard),
]
