apiVersion: v2
name: rollcall
description: "A Raft-replicated service registry: ask any member who is alive"
type: application
version: 1.4.0
appVersion: 1.4.0
