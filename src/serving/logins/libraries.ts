/** The code that needs `jose` and `openid-client`, for one `import()`. */

export { Issuer, issuerOf } from "./issuer.ts";
export { beginSignIn, finishSignIn } from "./sign-in.ts";
