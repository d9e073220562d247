// The routes and commands that the benchmark leaves out. Any other refusal makes it fail.

const notMeasured: readonly RegExp[] = [
  // They always refuse, because Rollcall lacks the feature or has its own command for it.
  /^consul \w+ \/v1\/(?:acl\/\{|agent\/(?:token|connect|join|force-leave|leave|reload)|connect|snapshot|kv$)/,
  /^etcd .*(?:Maintenance\/Snapshot|Cluster\/Member(?!List)|Auth\/(?:AuthEnable|AuthDisable|(?:User|Role)(?!List)))/,
  /^nacos POST .*\/auth\/user\/admin$/,
  /^zookeeper check$/,
  // They read only files of the built console.
  /^native GET \/(?:console\/\{file\})?$/,
  // They need an issuer of logins or a password, and use no instances or keys.
  /^(?:native POST \/v1|consul POST \/v1\/acl)\/(?:login|logout|sign-in)$/,
  /^(?:native DELETE \/v1\/logins|rollcall (?:login|logout|logins end) |zookeeper sasl)/,
  // They need a second member. `install-delay` measures the state that a new one gets.
  /^native (?:POST|DELETE) \/v1\/cluster\/(?:members|leader)/,
  /^rollcall members (?:add|remove|replace)|^etcd .*MoveLeader/,
  // A link watches every znode. A session may watch 100,000 paths, and the large member has more.
  /^rollcall links run --dry-run, zookeeper/,
];

export function isMeasured(name: string): boolean {
  return !notMeasured.some((names) => names.test(name));
}
