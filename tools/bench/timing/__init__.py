"""The benchmark of all features, which tools/bench/features starts."""
