# Web servers with a data volume each, for OpenTofu or Terraform (docs/guide/ec2.md). Run this in a copy of this
# directory, after loading the file that `tccp-ec2 --env` has written:
#
#     tofu init
#     tofu apply -var image=debian

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.46" }
  }
}

# The endpoint, its region and the credentials come from the environment.
provider "aws" {}

variable "image" {
  description = "The name of a file in the endpoint's directory of images, without .vm"
  type        = string
}
variable "instance_count" { default = 1 }
variable "instance_type" { default = "t3.small" }
variable "public_key_file" { default = "~/.ssh/id_ed25519.pub" }
variable "ports" {
  type    = list(number)
  default = [22, 80]
}
variable "subnet" {
  description = "The name of a network, if it is not the endpoint's default one"
  type        = string
  default     = null
}
variable "volume_gib" { default = 1 }

data "aws_ami" "web" {
  owners = ["self"]
  filter {
    name   = "name"
    values = [var.image]
  }
}

data "aws_subnet" "web" {
  filter {
    name   = var.subnet == null ? "default-for-az" : "tag:Name"
    values = [coalesce(var.subnet, "true")]
  }
}

data "aws_availability_zones" "all" {}

resource "aws_key_pair" "web" {
  key_name   = "web"
  public_key = file(pathexpand(var.public_key_file))
}

resource "aws_security_group" "web" {
  name = "web"
  dynamic "ingress" {
    for_each = var.ports
    content {
      protocol    = "tcp"
      from_port   = ingress.value
      to_port     = ingress.value
      cidr_blocks = ["0.0.0.0/0"]
    }
  }
  # TCCP does not filter outbound traffic, so every instance needs this rule.
  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_instance" "web" {
  count                  = var.instance_count
  ami                    = data.aws_ami.web.id
  instance_type          = var.instance_type
  subnet_id              = data.aws_subnet.web.id
  key_name               = aws_key_pair.web.key_name
  vpc_security_group_ids = [aws_security_group.web.id]
  user_data              = "#!/bin/sh\necho 'Hello from OpenTofu'\n"
  tags                   = { Name = "web-${count.index}" }
}

# A volume does not depend on its instance, so it is kept when the instance is replaced.
resource "aws_ebs_volume" "data" {
  count             = var.instance_count
  availability_zone = data.aws_availability_zones.all.names[0]
  size              = var.volume_gib
}

resource "aws_volume_attachment" "data" {
  count       = var.instance_count
  device_name = "/dev/sdf"
  volume_id   = aws_ebs_volume.data[count.index].id
  instance_id = aws_instance.web[count.index].id
}

output "instances" {
  value = { for instance in aws_instance.web : instance.id => instance.private_ip }
}
