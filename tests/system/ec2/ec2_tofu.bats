#!/usr/bin/env bats
# packaging/ec2/main.tf with OpenTofu and the AWS provider, which build-aux/install-opentofu has put into $TCCP_TOFU.
# The tests of this file build on each other: they change one deployment.
# network: its own

load ec2

setup_file() {
    [ -x "${TCCP_TOFU:-}/bin/tofu" ] || skip "it needs OpenTofu"
    ec2_cloud_begin 863000
    mkdir site
    # conda-forge installs the provider under the name of Terraform's registry.
    sed 's|"hashicorp/aws"|"registry.terraform.io/hashicorp/aws"|' "$TOP_SRCDIR/packaging/ec2/main.tf" >site/main.tf
    printf '%s\n' 'image = "demo"' 'instance_type = "t2.nano"' 'public_key_file = "../id_ed25519.pub"' >site/terraform.tfvars
    tofu init -plugin-dir "$TCCP_TOFU/plugins"
}

tofu() {
    client "$TCCP_TOFU/bin/tofu" -chdir=site "$1" -no-color "${@:2}"
}

# applies [OPTION...]: a second run then has nothing to do.
applies() {
    tofu apply -auto-approve -concise "$@"
    tofu plan -detailed-exitcode "$@"
}

instance() {
    tofu output -json instances | jq -r 'keys[0]'
}

data_disk() {
    tccpctl vm disk list -o json | jq -r ".[0].$1"
}

@test "apply creates an instance with its key, group and volume, and a second run changes nothing" {
    applies
    vm_has "$(instance)" '.state == "running" and (.second_disks | length) == 1 and (.allow | contains("tcp/80"))'
}

@test "a resize, a larger volume and other ports keep the instance" {
    local before

    before=$(instance)
    applies -var instance_type=t2.micro -var volume_gib=2 -var 'ports=[443]'
    vm_has "$before" '.state == "running" and .memory_size == 1073741824 and .allow == "tcp/443@0.0.0.0/0"'
    [ "$(data_disk size)" = 2147483648 ]
}

@test "a replacement on another node keeps its volume" {
    local before disk node

    before=$(instance) disk=$(data_disk disk_id)
    node=$(perimeter_json .node vm get "$before")
    perimeter_ctl node cordon "$node"
    cp images/demo.vm images/next.vm
    applies -var image=next -var volume_gib=2
    perimeter_ctl node uncordon "$node"
    [ "$(instance)" != "$before" ]
    [ "$(data_disk disk_id) $(data_disk name)" = "$disk $(instance)" ]
}

@test "a default destroy detaches the volume from the running guest, and leaves nothing" {
    tofu destroy -auto-approve
    vm_count_is 0
    [ "$(tccpctl vm disk list -o json)" = '[]' ]
    [ "$(get groupName DescribeSecurityGroups)" = default ]
}

@test "the default VPC, a separate rule, the boot volume and user data change in place" {
    local before

    cat >site/more.tf <<'END'
variable "step" { default = 1 }
data "aws_vpc" "default" { default = true }
data "aws_subnet" "lan" { tags = { Name = "lan" } }
resource "aws_security_group" "more" { vpc_id = data.aws_vpc.default.id }
resource "aws_vpc_security_group_egress_rule" "more" {
  security_group_id = aws_security_group.more.id
  ip_protocol       = "-1"
  cidr_ipv4         = "0.0.0.0/0"
}
resource "aws_vpc_security_group_ingress_rule" "more" {
  security_group_id = aws_security_group.more.id
  ip_protocol       = "udp"
  from_port         = var.step
  to_port           = var.step
  cidr_ipv4         = data.aws_subnet.lan.cidr_block
}
resource "aws_instance" "more" {
  ami                    = data.aws_ami.web.id
  instance_type          = var.instance_type
  subnet_id              = data.aws_subnet.lan.id
  vpc_security_group_ids = [aws_security_group.more.id]
  user_data              = "step ${var.step}"
  root_block_device { volume_size = var.step }
  depends_on = [aws_vpc_security_group_egress_rule.more]
}
END
    applies -var instance_count=0
    before=$(tccpctl vm list -o name)
    applies -var instance_count=0 -var step=2
    vm_has "$before" '.state == "running" and .disk_size == 2147483648 and .allow == "udp/2@10.9.0.0/24"'
    tofu destroy -auto-approve
    rm site/more.tf
}

@test "what the published modules send is applied, changed in place, and destroyed at the first try" {
    local before front back

    printf '%s\n' 'image = "../blank"' 'private = "acme"' >images/inner.vm
    cp "$BATS_TEST_DIRNAME/modules.tf" site/
    applies -var instance_count=0
    before=$(tccpctl vm list -o name)
    applies -var instance_count=0 -var step=2
    [ "$(tccpctl vm list -o name)" = "$before" ]
    front=$(tccpctl vm list --label Name=front -o json | jq -r '.[0].addresses[0]')
    back=$(tccpctl vm list --label Name=back -o json | jq -r '.[0].addresses[0]')
    vm_has "$(tccpctl vm list --label Name=back -o name)" ".allow | startswith(\"tcp/5432@$front\")"
    vm_has "$(tccpctl vm list --label Name=front -o name)" ".allow | startswith(\"udp/2@$back\")"
    [ "$(tofu output -raw back)" = "198.18.${back#10.9.} $back" ]
    tofu destroy -auto-approve
    vm_count_is 0
    [ "$(get groupName DescribeSecurityGroups)" = default ]
    rm site/modules.tf
}

@test "ten instances are created at once, and destroyed" {
    applies -var instance_count=10
    vm_count_is 10
    tofu destroy -auto-approve
    vm_count_is 0
}
