"""The dashboard's URLs: `path("jobs/", include("pgq_sql.django.urls"))`. Requires the `web` extra.

`reverse("pgq_sql:dashboard")` returns the URL of the overview.

`PGQ["DASHBOARD"]` has these keys:

* `READ_ONLY` rejects all actions.
* `HIDE_PAYLOADS` omits payloads, results and task names.
* `PERMISSIONS` requires `pgq_sql.view_job`, or `pgq_sql.change_job` for actions. It is True by
  default, unless `AUTH` is set. `migrate` creates these permissions only if it is True.
* `AUTH` is the dotted path of a function that replaces the check for a staff user (with
  django-tenants, of the public schema). It receives the request and returns True, False or a
  response. `LoginRequiredMiddleware` applies first.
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
