# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: kvd
description: A replicated key-value store with a Redis port
type: application
version: 0.11.0
kubeVersion: ">=1.28.0-0"
