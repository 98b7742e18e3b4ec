from clusterd.django import task


@task
def notify(title: str, *readers: str) -> str:
    """The shop has a task of this name too."""
    return f"told {len(readers)} readers of {title}"
