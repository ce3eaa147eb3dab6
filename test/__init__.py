"""Lets `python3 -m unittest` and pytest find test/unit from the project's root."""
