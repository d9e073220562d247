/** The code that needs `jose` and `openid-client`, for one `import()`. */

import { Issuer, issuerOf } from "./issuer.ts";
import { beginSignIn, finishSignIn } from "./sign-in.ts";

export const libraries = { Issuer, issuerOf, beginSignIn, finishSignIn };

export type Libraries = typeof libraries;
