"""A worker that reports the final failures of its steps and workflows to Sentry."""

import clusterd
import sentry_sdk
from sentry_sdk.integrations.logging import ignore_logger

sentry_sdk.init()  # reads SENTRY_DSN
ignore_logger("clusterd")  # The worker also logs the exceptions of steps.


class Sentry(clusterd.Middleware):
    def failed(self, failure: clusterd.Failure) -> None:
        if not failure.will_retry:
            tags = {"name": failure.name, "instance": str(failure.instance)}
            sentry_sdk.capture_exception(failure.error, tags=tags)


worker = clusterd.Worker(middleware=[Sentry()])
