apiVersion: v2
name: quorum
description: Replicated logs over gRPC
type: application
version: 0.11.0
appVersion: "0.11.0"
# Node ids come from the label with the pod's index.
kubeVersion: ">=1.28.0-0"
