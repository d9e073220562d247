# Compiles the tests in the module of Consul's client for Go, with members that run already instead of agents that it starts.
set -euo pipefail
folder() { go mod download -json "github.com/hashicorp/consul/$1" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p'; }
mkdir -p api sdk
cp -r "$(folder api@v1.35.0)/." api
cp -r "$(folder sdk@v0.19.0)/." sdk
chmod -R u+w api sdk
cp suite.go api/suite_test.go
cp servers.go sdk/testutil/servers.go
# These functions start and stop agents, and wait for the service mesh.
sed -i -E 's/^(func .*)\b(NewTestServerConfigT|Stop|WaitForActiveCARoot)\(/\1Original\2(/' sdk/testutil/server.go
cd api
go mod edit -replace github.com/hashicorp/consul/sdk=../sdk
go test -c -o ../program
