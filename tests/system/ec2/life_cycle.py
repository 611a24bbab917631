"""The life of an instance and its volume, as boto3 drives it. Any mistake ends it with a traceback."""
import os
from typing import Any, Callable

import boto3  # type: ignore[import]
from botocore.exceptions import ClientError  # type: ignore[import]

ec2 = boto3.client("ec2", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
TEXT = "<b>&amp; \"ü\" ]]>\r\n\t🙂"


def wait(name: str, **selection: Any) -> None:
    ec2.get_waiter(name).wait(WaiterConfig={"Delay": 0.2, "MaxAttempts": 900}, **selection)


def error_of(action: Callable[..., Any], **parameters: Any) -> str:
    try:
        action(**parameters)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    return "none"


def found(**filters: str) -> list[str]:
    pages = ec2.get_paginator("describe_instances").paginate(
        Filters=[{"Name": name, "Values": [value]} for name, value in filters.items()],
        PaginationConfig={"PageSize": 1},
    )
    return sorted(pages.search("Reservations[].Instances[].InstanceId"))


def described(instance: str) -> Any:
    return ec2.describe_instances(InstanceIds=[instance])["Reservations"][0]["Instances"][0]


(image,) = ec2.describe_images(Owners=["self"], Filters=[{"Name": "name", "Values": ["bl?n*"]}])["Images"]
tags = [{"Key": "Name", "Value": "pair"}, {"Key": "note <1>", "Value": TEXT}]
request = {
    "ImageId": image["ImageId"],
    "InstanceType": "t2.nano",
    "MinCount": 2,
    "MaxCount": 2,
    "ClientToken": "once",
    "TagSpecifications": [{"ResourceType": "instance", "Tags": tags}],
}
assert error_of(ec2.run_instances, DryRun=True, **request) == "DryRunOperation"
assert found(**{"tag:Name": "pair"}) == []
pair = sorted(item["InstanceId"] for item in ec2.run_instances(**request)["Instances"])
assert pair == sorted(item["InstanceId"] for item in ec2.run_instances(**request)["Instances"])
assert error_of(ec2.run_instances, **{**request, "MaxCount": 3}) == "IdempotentParameterMismatch"
wait("instance_running", InstanceIds=pair)
first, second = pair

assert described(first)["Tags"] == tags
assert found(**{"tag:note <1>": TEXT}) == pair
assert found(**{"tag:Name": "pa*", "private-ip-address": described(second)["PrivateIpAddress"]}) == [second]
assert described(first)["PrivateDnsName"] == described(first)["PrivateIpAddress"]
ec2.delete_tags(Resources=[first], Tags=[{"Key": "Name"}])
assert found(**{"tag:Name": "pair"}) == [second]

volume = ec2.create_volume(Size=1, AvailabilityZone=described(first)["Placement"]["AvailabilityZone"])["VolumeId"]
assert ec2.attach_volume(VolumeId=volume, InstanceId=first, Device="/dev/sdf")["State"] == "attached"
assert [item["DeviceName"] for item in described(first)["BlockDeviceMappings"]] == ["/dev/vda", "/dev/sdf"]
assert error_of(ec2.attach_volume, VolumeId=volume, InstanceId=second, Device="/dev/sdf") == "VolumeInUse"
assert error_of(ec2.delete_volume, VolumeId=volume) == "VolumeInUse"
ec2.modify_volume(VolumeId=volume, Size=2)

resize = {"InstanceId": first, "InstanceType": {"Value": "t2.micro"}}
assert error_of(ec2.modify_instance_attribute, **resize) == "IncorrectInstanceState"
ec2.stop_instances(InstanceIds=[first], Force=True)
wait("instance_stopped", InstanceIds=[first])
ec2.modify_instance_attribute(**resize)
ec2.modify_instance_attribute(InstanceId=first, UserData={"Value": b"new"})
ec2.start_instances(InstanceIds=[first])
wait("instance_status_ok", InstanceIds=[first])
assert described(first)["InstanceType"] == "t2.micro"
assert ec2.describe_instance_attribute(InstanceId=first, Attribute="userData")["UserData"]["Value"] == "bmV3"

ec2.modify_instance_attribute(InstanceId=second, DisableApiTermination={"Value": True})
assert error_of(ec2.terminate_instances, InstanceIds=pair) == "OperationNotPermitted"
assert described(first)["State"]["Name"] == "running"
ec2.modify_instance_attribute(InstanceId=second, DisableApiTermination={"Value": False})
ec2.terminate_instances(InstanceIds=[first])
wait("instance_terminated", InstanceIds=[first])
ec2.attach_volume(VolumeId=volume, InstanceId=second, Device="/dev/sdg")
(kept,) = ec2.describe_volumes(Filters=[{"Name": "attachment.device", "Values": ["/dev/sdg"]}])["Volumes"]
assert (kept["VolumeId"], kept["Size"]) == (volume, 2)
ec2.terminate_instances(InstanceIds=pair)
wait("instance_terminated", InstanceIds=pair)
ec2.delete_volume(VolumeId=volume)
assert error_of(ec2.describe_volumes, VolumeIds=[volume]) == "InvalidVolume.NotFound"
