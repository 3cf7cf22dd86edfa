from .face import CommandFace


class Restic(CommandFace):
    """Adapter for the backup tool restic. It works on whole repositories, so it lacks methods like `put` and `get`."""

    name = "restic"
    command = "restic"

    def __init__(self, store, directory, bucket):
        super().__init__(store, directory)
        self.bucket = bucket

    def environment(self):
        return {**super().environment(), "RESTIC_PASSWORD": "only for tests"}

    def options(self):
        return ["--repo", f"s3:{self.store.endpoint}/{self.bucket}", "--no-cache"]
