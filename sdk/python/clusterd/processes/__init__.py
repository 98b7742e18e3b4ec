"""Runs tasks and named steps in child processes, for `Worker(processes=N)`.

The parent talks to the cluster, and applies the codec. Its `runner` gives each attempt to an idle child, and a
`supervisor` thread for each slot starts a child, reads its messages and replaces it. The module `child` runs in the
other process. Children are spawned, because the parent has threads, so `program` tells them where their functions are.
"""
