import os
from pathlib import Path

SECRET_KEY = "only-for-this-example"
ALLOWED_HOSTS = ["localhost", "127.0.0.1"]
ROOT_URLCONF = "shop.views"
INSTALLED_APPS = ["clusterd.django", "shop", "blog"]
USE_TZ = True
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"

# PostgreSQL also reads PGHOST, PGUSER and PGPASSWORD. A deployed worker has a copy of the project, so SQLITE_PATH
# must tell it where the original file is.
POSTGRES = {
    "ENGINE": "django.db.backends.postgresql",
    "NAME": os.environ.get("PGDATABASE"),
    "CONN_MAX_AGE": 60,
    "CONN_HEALTH_CHECKS": True,
}
SQLITE = {
    "ENGINE": "django.db.backends.sqlite3",
    "NAME": os.environ.get("SQLITE_PATH", Path(__file__).parents[1] / "db.sqlite3"),
}
DATABASES = {"default": POSTGRES if POSTGRES["NAME"] else SQLITE}

CLUSTERD = {"WORKER": {"concurrency": 8, "max_memory": 300 << 20}}
