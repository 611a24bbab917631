# Sends what the published modules for instances, groups and key pairs send, and sets the arguments whose change would
# replace a resource. ec2_tofu.bats adds it to packaging/ec2/main.tf.

variable "step" { default = 1 }

data "aws_ssm_parameter" "amazon" { name = "/aws/service/any/latest" }
data "aws_ami" "inner" {
  owners     = ["self"]
  name_regex = "^inner$"
}

resource "aws_key_pair" "prefixed" {
  key_name_prefix = "team-"
  public_key      = file(var.public_key_file)
  tags            = { step = var.step }
}

# Neither instance waits for the egress rule of its group.
resource "aws_security_group" "front" {
  name_prefix = "front-"
  vpc_id      = data.aws_subnet.web.vpc_id
}
resource "aws_vpc_security_group_egress_rule" "front" {
  security_group_id = aws_security_group.front.id
  ip_protocol       = "-1"
  cidr_ipv4         = "0.0.0.0/0"
}
resource "aws_vpc_security_group_ingress_rule" "front" {
  security_group_id            = aws_security_group.front.id
  referenced_security_group_id = aws_security_group.back.id
  ip_protocol                  = "udp"
  from_port                    = var.step
  to_port                      = var.step
}

resource "aws_security_group" "back" { description = "Behind the front" }
resource "aws_security_group_rule" "back" {
  for_each = {
    out   = { type = "egress", protocol = "-1", port = -1, ip4 = ["0.0.0.0/0"], ip6 = ["::/0"] }
    peers = { type = "ingress", protocol = "all", port = 0, self = true }
    front = { type = "ingress", protocol = "6", port = 5432, group = aws_security_group.front.id }
  }
  security_group_id        = aws_security_group.back.id
  description              = "step ${var.step}"
  type                     = each.value.type
  protocol                 = each.value.protocol
  from_port                = each.value.port
  to_port                  = each.value.port
  cidr_blocks              = try(each.value.ip4, null)
  ipv6_cidr_blocks         = try(each.value.ip6, null)
  self                     = try(each.value.self, null)
  source_security_group_id = try(each.value.group, null)
}

resource "aws_instance" "front" {
  ami                         = data.aws_ami.web.id
  instance_type               = "t3.nano"
  subnet_id                   = data.aws_subnet.web.id
  vpc_security_group_ids      = [aws_security_group.front.id]
  key_name                    = aws_key_pair.prefixed.key_name
  availability_zone           = data.aws_subnet.web.availability_zone
  associate_public_ip_address = false
  ebs_optimized               = false
  hibernation                 = false
  ipv6_address_count          = 0
  tenancy                     = "default"
  user_data                   = "#!/bin/sh\n"
  user_data_replace_on_change = true
  tags                        = { Name = "front" }
  volume_tags                 = { Name = "front" }
  credit_specification {}
  enclave_options { enabled = false }
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = var.step
  }
  root_block_device { encrypted = true }
}

resource "aws_instance" "back" {
  ami                         = data.aws_ami.inner.id
  instance_type               = "t2.nano"
  subnet_id                   = data.aws_subnet.web.id
  security_groups             = [aws_security_group.back.id]
  associate_public_ip_address = false
  tags                        = { Name = "back" }
  enclave_options {}
  root_block_device { encrypted = false }
}

resource "aws_instance" "named" {
  ami             = data.aws_ami.inner.id
  instance_type   = "t2.nano"
  subnet_id       = data.aws_subnet.web.id
  security_groups = [aws_security_group.web.name]
  credit_specification { cpu_credits = "standard" }
  ebs_block_device { device_name = "/dev/vda" }
}

resource "aws_ebs_volume" "either" {
  count                = 2
  availability_zone    = aws_instance.front.availability_zone
  size                 = 1
  encrypted            = count.index == 0
  multi_attach_enabled = false
}

output "back" { value = "${aws_instance.back.private_ip} ${aws_instance.back.public_ip}" }
