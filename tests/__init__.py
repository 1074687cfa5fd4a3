"""Makes tests.harness importable even if another package called tests is installed."""
