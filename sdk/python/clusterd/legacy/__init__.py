"""Reads the values that releases up to 0.10 have stored. It is imported only when a program meets one.

Those values have no types beside them. The result of a run has tags inside (tags.py), a model has marks (marks.py), and
a first delivery has recorded defaults and verdicts. So a replay can only infer what an edit has changed
(differences.py). Nothing here writes a value for the cluster.
"""
