---
all:
  vars:
    tccp_perimeter: tccp1-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    # Root and signed manifest, as `tccpctl ete sign` wrote them; public.
    tccp_bundle: files/bundle.tccp
  children:
    tccp_members:
      hosts:
        tc1.example: { tccp_name: tc1 }
        tc2.example: { tccp_name: tc2 }
        tc3.example: { tccp_name: tc3 }
    tccp_nodes:
      vars:
        tccp_coordinators: ["tc1.example:7440", "tc2.example:7440", "tc3.example:7440"]
        tccp_networks: { lan: br0 }
      hosts:
        n1.example: {}
        n2.example: {}
