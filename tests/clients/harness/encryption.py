"""boto3's options for each kind of encryption at rest, and the default encryption of a bucket."""

from botocore.client import BaseClient

KEY = bytes(range(32))
OTHER_KEY = bytes(range(1, 33))
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": KEY}
OTHER_CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": OTHER_KEY}
WRITE = {
    "plain": {},
    "SSE-S3": {"ServerSideEncryption": "AES256"},
    "SSE-KMS": {"ServerSideEncryption": "aws:kms"},
    "DSSE-KMS": {"ServerSideEncryption": "aws:kms:dsse"},
    "SSE-C": CUSTOMER,
}


def read_options(kind: str) -> dict:
    """Returns the options needed to read an object with this encryption."""
    return CUSTOMER if kind == "SSE-C" else {}


def encrypt(s3: BaseClient, bucket: str, key: str | None = None) -> None:
    """Sets the default encryption: SSE-KMS with `key`, or else SSE-S3."""
    default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key} if key else {"SSEAlgorithm": "AES256"}
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)
