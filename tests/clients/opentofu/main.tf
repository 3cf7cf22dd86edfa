# test_opentofu.py applies this file. AWS_ENDPOINT_URL sends the calls of every service to the tested server.

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

provider "aws" {
  s3_use_path_style       = true
  skip_metadata_api_check = true
  # With an account's id, the provider would put that id before the host name to read tags.
  skip_credentials_validation = true
  skip_requesting_account_id  = true
}

resource "aws_s3_bucket" "photos" {
  bucket = "photos"
}

resource "aws_s3_bucket" "reports" {
  bucket = "reports"
}

resource "aws_s3_bucket_policy" "reports" {
  bucket = aws_s3_bucket.reports.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "s3.amazonaws.com" }
      Action    = "s3:PutObject"
      Resource  = "${aws_s3_bucket.reports.arn}/*"
      Condition = { ArnLike = { "aws:SourceArn" = aws_s3_bucket.photos.arn } }
    }]
  })
}

resource "aws_s3_bucket_lifecycle_configuration" "photos" {
  bucket = aws_s3_bucket.photos.id

  rule {
    id     = "tidy"
    status = "Enabled"
    filter {}
    expiration { expired_object_delete_marker = true }
    abort_incomplete_multipart_upload { days_after_initiation = 7 }
    noncurrent_version_expiration {
      noncurrent_days           = 90
      newer_noncurrent_versions = 3
    }
    noncurrent_version_transition {
      noncurrent_days = 30
      storage_class   = "STANDARD_IA"
    }
  }

  rule {
    id     = "cold"
    status = "Enabled"
    filter {
      and {
        prefix                   = "raw/"
        object_size_greater_than = 1024
        tags                     = { kind = "raw", team = "a" }
      }
    }
    transition {
      days          = 0
      storage_class = "GLACIER"
    }
    expiration { days = 365 }
  }

  rule {
    id     = "dated"
    status = "Disabled"
    filter { prefix = "event/" }
    expiration { date = "2040-01-01T00:00:00Z" }
  }
}

resource "aws_s3_bucket_inventory" "daily" {
  depends_on               = [aws_s3_bucket_policy.reports]
  bucket                   = aws_s3_bucket.photos.id
  name                     = "daily"
  included_object_versions = "Current"
  schedule { frequency = "Daily" }
  destination {
    bucket {
      bucket_arn = aws_s3_bucket.reports.arn
      format     = "CSV"
    }
  }
}

resource "aws_s3_bucket_inventory" "weekly" {
  depends_on               = [aws_s3_bucket_policy.reports]
  bucket                   = aws_s3_bucket.photos.id
  name                     = "weekly"
  included_object_versions = "All"
  optional_fields          = ["Size", "ETag", "ObjectOwner"]
  schedule { frequency = "Weekly" }
  filter { prefix = "raw/" }
  destination {
    bucket {
      bucket_arn = aws_s3_bucket.reports.arn
      format     = "Parquet"
      prefix     = "lists"
      encryption {
        sse_s3 {}
      }
    }
  }
}
