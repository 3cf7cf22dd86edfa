# The identities that test_opentofu.py applies.

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

provider "aws" {
  skip_metadata_api_check = true
}

locals {
  reading = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "s3:GetObject", Resource = "arn:aws:s3:::photos/a b+c/*" }]
  })
}

resource "aws_iam_policy" "reading" {
  name        = "reading"
  path        = "/shared/"
  description = "Reads photos"
  policy      = local.reading
  tags        = { team = "red" }
}

resource "aws_iam_user" "ann" {
  name                 = "ann"
  permissions_boundary = aws_iam_policy.reading.arn
  force_destroy        = true
  tags                 = { team = "red" }
}

resource "aws_iam_access_key" "ann" {
  user = aws_iam_user.ann.name
}

resource "aws_iam_user_policy" "ann" {
  user   = aws_iam_user.ann.name
  policy = local.reading
}

resource "aws_iam_group" "staff" {
  name = "staff"
}

resource "aws_iam_user_group_membership" "ann" {
  user   = aws_iam_user.ann.name
  groups = [aws_iam_group.staff.name]
}

resource "aws_iam_group_policy_attachment" "staff" {
  group      = aws_iam_group.staff.name
  policy_arn = aws_iam_policy.reading.arn
}

resource "aws_iam_openid_connect_provider" "login" {
  url            = "https://login.invalid/realms/staff"
  client_id_list = ["cairn"]
  tags           = { team = "red" }
}

resource "aws_iam_role" "web" {
  name                 = "web"
  max_session_duration = 7200
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRoleWithWebIdentity"
      Principal = { Federated = aws_iam_openid_connect_provider.login.arn }
      Condition = { StringEquals = { "login.invalid/realms/staff:aud" = "cairn" } }
    }]
  })
}

resource "aws_iam_role_policy" "web" {
  role   = aws_iam_role.web.name
  policy = local.reading
}

resource "aws_iam_role_policy_attachment" "web" {
  role       = aws_iam_role.web.name
  policy_arn = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
}
