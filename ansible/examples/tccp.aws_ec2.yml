---
# An inventory of the instances of tccp-ec2 (docs/guide/ec2.md). Debian 12's plugin ignores the endpoint's URL, and would
# send its requests to Amazon. botocore/endpoints.json replaces Amazon's addresses with 127.0.0.1:8773, so edit it if you
# use --listen. Load the file that `tccp-ec2 --env` has written, and then run:
#
#     AWS_DATA_PATH=$PWD/botocore ansible-inventory -i tccp.aws_ec2.yml --graph
plugin: amazon.aws.aws_ec2
filters:
  instance-state-name: running
keyed_groups:
  - key: tags
    prefix: tag
