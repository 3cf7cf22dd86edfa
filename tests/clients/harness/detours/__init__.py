"""The parts of `test_detours.py`. docs/internals/detours.md describes the test."""
