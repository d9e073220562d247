/** What a check connects to. */

/** `verify`: whether the certificate must be valid. */
export type Target =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | {
      readonly kind: "http";
      readonly url: string;
      readonly method: string;
      readonly headers: Record<string, string[]>;
      readonly body: string;
      readonly verify: boolean;
    }
  | {
      readonly kind: "grpc";
      /** `http://HOST:PORT` or `https://HOST:PORT`. */
      readonly origin: string;
      /** Empty for the server as a whole. */
      readonly service: string;
      readonly verify: boolean;
    };
