# DJANGO_SETTINGS_MODULE is meant for another program, or for a handler that sets Django up itself.
cat >settings.py <<'END'
SECRET_KEY = "x"
END
cat >shop.py <<'END'
def set_up(job):
    import django
    django.setup()

PLAIN, LATE = {"work": print}, {"work": set_up}
END
pgq create work
pgq enqueue work '{}'
DJANGO_SETTINGS_MODULE=missing pgq worker shop:PLAIN --until-idle | grep 'acked 1'
pgq enqueue work '{}'
DJANGO_SETTINGS_MODULE=settings pgq worker shop:LATE --until-idle | grep 'acked 1'
