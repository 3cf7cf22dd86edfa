"""Makes the certificates of a cluster with `cairn cluster cert`."""

from pathlib import Path

from .processes import cairn_binary, run


class Authority:
    """A directory with a certificate authority, and a folder for each certificate that it has issued."""

    def __init__(self, directory):
        self.directory = Path(directory)
        self.operator = self.directory / "operator"

    def command(self, verb, *arguments):
        """Runs `cairn cluster cert`, and returns its output."""
        return run([cairn_binary(), "cluster", "cert", verb, "--dir", self.directory, *arguments]).stdout.decode()

    def create(self):
        """Makes the authority and the operator's certificate, unless they exist."""
        self.command("init")
        return self

    def issue(self, role, name, *options):
        """Issues a certificate for `name`, unless one exists already. Returns the certificate's folder."""
        self.command("issue", role, name, *options)
        return self.directory / name

    def serials(self, state):
        """Returns {name: serial number} for the certificates that are in `state`, for example "current"."""
        rows = [line.split() for line in self.command("list").splitlines()[1:]]
        return {row[0]: row[2] for row in rows if row[4] == state}


def cert_command(cluster, *words, **options):
    return run([cairn_binary(), "cluster", "cert", *words, *cluster.operator_arguments()], **options)
