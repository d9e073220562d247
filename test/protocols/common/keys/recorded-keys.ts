/**
 * Keys and values that providers of each framework have written, and the instances that they announce. Those whose
 * names say what is special about them were made from these.
 */

export interface RecordedKey {
  readonly key: string;
  readonly value: string;
  /** The service and the id. */
  readonly name: string;
  readonly declared: object;
}

export const recordedKeys: Readonly<Record<string, RecordedKey>> = {
  rpcx: {
    // Without the figures that change with every heartbeat.
    key: "/rpcx_test/Arith/tcp@127.0.0.1:24950",
    value: "calls=1.25&connections=3&group=test&weight=7",
    name: "Arith/tcp@127.0.0.1:24950",
    declared: {
      scheme: "tcp",
      host: "127.0.0.1",
      port: 24950,
      weight: 7,
      metadata: [
        ["group", "test"],
        ["weight", "7"],
      ],
    },
  },
  "rpcx before it has written its metadata": {
    key: "rpcx_test/Arith/tcp@127.0.0.1:24950",
    value: "",
    name: "Arith/tcp@127.0.0.1:24950",
    declared: { port: 24950, metadata: [] },
  },
  "rpcx with an IPv6 address, whose brackets no name may have": {
    key: "/rpcx_test/Arith/tcp@[::1]:80",
    value: "state=inactive",
    name: "Arith/tcp@::1:80",
    declared: { host: "::1", port: 80, status: "draining" },
  },
  kratos: {
    key: "/microservices/greeter/7c4b10a9-ff45-11f1-9a2a-6631fb0f8b06",
    value: `{"id":"7c4b10a9-ff45-11f1-9a2a-6631fb0f8b06","name":"greeter","version":"v1","metadata":{"zone":"z1"},"endpoints":["grpc://127.0.0.1:57699"]}`,
    name: "greeter/7c4b10a9-ff45-11f1-9a2a-6631fb0f8b06",
    declared: { scheme: "grpc", host: "127.0.0.1", port: 57699, version: "v1", metadata: [["zone", "z1"]] },
  },
  "kratos with two addresses": {
    key: "/microservices/arith/a",
    value: `{"id":"a","name":"arith","version":"v1.2.3","metadata":{"zone":"z1"},"endpoints":["http://127.0.0.1:24950","grpc://127.0.0.1:9000"]}`,
    name: "arith/a",
    declared: {
      scheme: "http",
      host: "127.0.0.1",
      port: 24950,
      version: "v1.2.3",
      metadata: [
        ["zone", "z1"],
        ["endpoints", "http://127.0.0.1:24950 grpc://127.0.0.1:9000"],
      ],
    },
  },
  Curator: {
    key: "/curator/services/arith/a",
    value: `{"name":"arith","id":"a","address":"127.0.0.1","port":8081,"sslPort":null,"payload":null,"registrationTimeUTC":1797525878629,"serviceType":"DYNAMIC","uriSpec":null}`,
    name: "arith/a",
    declared: { scheme: "http", host: "127.0.0.1", port: 8081 },
  },
  "gRPC's name resolver for etcd": {
    key: "/etcd-go/1797525850869014109/grpc-naming/127.0.0.1:24950",
    value: `{"Op":0,"Addr":"127.0.0.1:24950","Metadata":null}`,
    name: "grpc-naming/127.0.0.1:24950",
    declared: { scheme: "grpc", host: "127.0.0.1", port: 24950 },
  },
  "go-zero": {
    key: "greeter.rpc/9128826343829177560",
    value: "127.0.0.1:32797",
    name: "greeter.rpc/9128826343829177560",
    declared: { scheme: "grpc", host: "127.0.0.1", port: 32797, metadata: [] },
  },
  Kitex: {
    key: "kitex/registry-etcd/greeter/127.0.0.1:46367",
    value: `{"network":"tcp","address":"127.0.0.1:46367","weight":10,"tags":null}`,
    name: "greeter/127.0.0.1:46367",
    declared: { scheme: "tcp", host: "127.0.0.1", port: 46367, weight: 10, metadata: [] },
  },
  "Kitex with a password": {
    key: "/greeter/127.0.0.1:46367",
    value: `{"network":"tcp","address":"127.0.0.1:46367","weight":10,"tags":null}`,
    name: "greeter/127.0.0.1:46367",
    declared: { scheme: "tcp", host: "127.0.0.1", port: 46367, weight: 10, metadata: [] },
  },
  "go-micro": {
    key: "/micro/registry/greeter/greeter-67af04ad-6bc3-441f-9b19-ec460dd75329",
    value: `{"name":"greeter","version":"latest","metadata":null,"endpoints":[{"request":{"name":"Request","type":"Request","values":null},"response":{"name":"Answer","type":"Answer","values":[{"name":"string","type":"string","values":null}]},"metadata":{},"name":"Greeter.Greet"}],"nodes":[{"metadata":{"broker":"http","protocol":"mucp","registry":"etcd","server":"mucp","transport":"http"},"id":"greeter-67af04ad-6bc3-441f-9b19-ec460dd75329","address":"127.0.0.1:39349"}]}`,
    name: "greeter/greeter-67af04ad-6bc3-441f-9b19-ec460dd75329",
    declared: {
      scheme: "mucp",
      host: "127.0.0.1",
      port: 39349,
      version: "latest",
      metadata: [
        ["broker", "http"],
        ["protocol", "mucp"],
        ["registry", "etcd"],
        ["server", "mucp"],
        ["transport", "http"],
      ],
    },
  },
  "Dubbo with a group and a version": {
    key: `dubbo/org.example.Greeter/providers/${encodeURIComponent("dubbo://10.0.0.5:20880/org.example.Greeter?application=greeter&group=blue&methods=greet,greetAsync&side=provider&version=1.0.0")}`,
    value: "",
    name: "org.example.Greeter/10.0.0.5:20880:blue:1.0.0",
    declared: {
      scheme: "dubbo",
      host: "10.0.0.5",
      port: 20880,
      version: "1.0.0",
      metadata: [
        ["application", "greeter"],
        ["group", "blue"],
        ["side", "provider"],
        ["version", "1.0.0"],
      ],
    },
  },
  "Dubbo, by interface": {
    key: "dubbo/Main%24Greeter/providers/dubbo%3A%2F%2F127.0.0.1%3A35979%2FMain%24Greeter%3Fapplication%3Dgreeter%26deprecated%3Dfalse%26dubbo%3D2.0.2%26dynamic%3Dtrue%26generic%3Dfalse%26interface%3DMain%24Greeter%26methods%3Dgreet%26prefer.serialization%3Dhessian2%2Cfastjson2%26release%3D3.3.0%26service-name-mapping%3Dtrue%26side%3Dprovider%26timestamp%3D1798080274291",
    value: "127.0.0.1",
    name: "Main$Greeter/127.0.0.1:35979",
    declared: {
      scheme: "dubbo",
      host: "127.0.0.1",
      port: 35979,
      metadata: [
        ["application", "greeter"],
        ["deprecated", "false"],
        ["dubbo", "2.0.2"],
        ["dynamic", "true"],
        ["generic", "false"],
        ["interface", "Main$Greeter"],
        ["prefer.serialization", "hessian2,fastjson2"],
        ["release", "3.3.0"],
        ["service-name-mapping", "true"],
        ["side", "provider"],
        ["timestamp", "1798080274291"],
      ],
    },
  },
  "Dubbo, by application": {
    key: "services/greeter/127.0.0.1:35979",
    value: `{"name":"greeter","id":"127.0.0.1:35979","address":"127.0.0.1","port":35979,"sslPort":null,"payload":{"@class":"org.apache.dubbo.registry.zookeeper.ZookeeperInstance","id":"127.0.0.1:35979","name":"greeter","metadata":{"dubbo.endpoints":"[{\\"port\\":35979,\\"protocol\\":\\"dubbo\\"}]","dubbo.metadata-service.url-params":"{\\"prefer.serialization\\":\\"hessian2,fastjson2\\",\\"version\\":\\"1.0.0\\",\\"dubbo\\":\\"2.0.2\\",\\"release\\":\\"3.3.0\\",\\"side\\":\\"provider\\",\\"port\\":\\"35979\\",\\"protocol\\":\\"dubbo\\"}","dubbo.metadata.revision":"a760aeb6a358fde3701f1f3f6d5d3282","dubbo.metadata.storage-type":"local","meta-v":"1.0.0","timestamp":"1798080274291"}},"registrationTimeUTC":1798080277725,"serviceType":"DYNAMIC","uriSpec":null}`,
    name: "greeter/127.0.0.1:35979",
    declared: { scheme: "dubbo", host: "127.0.0.1", port: 35979 },
  },
};
