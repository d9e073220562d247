# Builds consul-template from its published source.
set -euo pipefail
GOBIN="$PWD" go install github.com/hashicorp/consul-template@v0.41.1
mv consul-template program
