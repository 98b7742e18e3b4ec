"""Tasks and workflows in the apps of a Django project. Add "clusterd.django" to INSTALLED_APPS."""

from .project import get_client, get_worker, workflow
from .tasks import MaxRetriesExceededError, Result, Retry, Task, task

__all__ = ["MaxRetriesExceededError", "Result", "Retry", "Task", "get_client", "get_worker", "task", "workflow"]
