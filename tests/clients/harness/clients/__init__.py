"""One adapter per real client. All have the same methods (see `face.py`), so one suite can test every client."""

from .aws_cli import AwsCli
from .boto import Boto
from .go_sdk import GoSdk
from .java_sdk import JavaSdk
from .javascript import JavaScript, JavaScriptV2
from .minio_py import MinioPy
from .rclone import Rclone
from .s3cmd import S3cmd
from .s5cmd import S5cmd

OBJECT_CLIENTS = (Boto, AwsCli, S3cmd, S5cmd, Rclone, MinioPy, JavaScript, JavaScriptV2, GoSdk, JavaSdk)

# The clients that also support versions, tags and signed URLs.
WHOLE_CLIENTS = (Boto, AwsCli, MinioPy, JavaScript, JavaScriptV2, GoSdk, JavaSdk)

__all__ = [
    "OBJECT_CLIENTS",
    "WHOLE_CLIENTS",
    "AwsCli",
    "Boto",
    "GoSdk",
    "JavaScript",
    "JavaScriptV2",
    "JavaSdk",
    "MinioPy",
    "Rclone",
    "S3cmd",
    "S5cmd",
]
