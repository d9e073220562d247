apiVersion: v2
name: rollcall
description: "A Raft-replicated service registry: ask any member who is alive"
type: application
version: 1.2.0
appVersion: 1.2.0
