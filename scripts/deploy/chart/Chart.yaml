apiVersion: v2
name: rollcall
description: "A Raft-replicated service registry: ask any member who is alive"
type: application
version: 2.0.0
appVersion: 2.0.0
