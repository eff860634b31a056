"""`dev.py test --like-macos` puts this folder on PYTHONPATH, so that every Python process imports this file first."""

from macos_imitation import imitate_process

imitate_process()
