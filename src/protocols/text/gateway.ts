/** The gateway for lists of addresses as text. */

import type { Gateway } from "../gateway.ts";
import { textEndpoints } from "./endpoints.ts";

export const gateway: Gateway = { routes: () => textEndpoints };
