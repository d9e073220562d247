/** The parts of our own API that need to know how gateways store their data. `/openapi.json` has them too. */

import type { Endpoint } from "../../serving/listeners/http/endpoint.ts";
import { configurationEndpoints } from "../nacos/endpoints.ts";
import { keyEndpoints } from "./stores/endpoints.ts";

export const storeEndpoints: readonly Endpoint[] = [...keyEndpoints, ...configurationEndpoints];
