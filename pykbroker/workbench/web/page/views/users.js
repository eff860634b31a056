// The Users view: authentication, connected clients, ACLs and quotas.

import { h } from "../lib/dom.js";
import { bytes, number } from "../lib/format.js";
import { clientLink, empty, filter, table } from "../lib/parts.js";

const AUTHORIZER = "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const code = (text) => h("code", text);
const words = (name) => name.toLowerCase().replaceAll("_", " ");

const LISTENERS = [
  ["Listener", (one) => one.name],
  ["Encryption", (one) => (one.security_protocol.endsWith("SSL") ? "TLS" : "none")],
  ["Authentication", login, "wide"],
];
const USERS = [
  ["User", (one) => one.principal, "wide"],
  ["Mechanisms", (one) => one.mechanisms.join(", "), "wide"],
  ["Password source", (one) => (one.source === "cluster" ? "the cluster's metadata" : "--user or JAAS"), "hide"],
];
const CLIENTS = [
  ["User", (one) => one.principal, "wide"],
  ["Client", (one) => clientLink(one.client), "wide"],
  ["Host", (one) => code(one.host), "hide"],
  ["Listener", (one) => one.listener, "hide"],
  ["Connections", (one) => number(one.connections), "n hide"],
];
const ACLS = [
  ["Principal", (one) => one.principal],
  ["Permission", (one) =>
    h(one.permission === "DENY" ? "span.red" : "span", words(`${one.permission} ${one.operation}`))],
  ["Resource", resource, "wide"],
  ["Host", (one) => (one.host === "*" ? "any host" : one.host)],
];
const QUOTAS = [
  ["Applies to", (one) => one.entity, "wide"],
  ["Quota", (one) => code(one.name)],
  ["Limit per broker", ({ name, value }) => (name.endsWith("byte_rate") ? `${bytes(value)}/s` : value), "n"],
];

export default function (view) {
  view.show(h("h1", "Users"));
  view.every(5, async () => {
    const { match } = view.query;
    const paths = ["users", "users/connections", "users/acls", "users/quotas"];
    const [known, connected, acls, quotas] = await Promise.all(paths.map((path) => view.get(path, { match })));
    const section = (title, columns, rows, total, ...advice) => h("section",
      h("h2", title, total > rows.length && `: the first ${rows.length} of ${number(total)}. Filter to see others.`),
      total ? table(title, columns, rows) : empty(match ? "Nothing matches the filter." : advice));
    view.show(
      h("h1", "Users"),
      h("p.say", policy(known.authorizer)),
      table("Listeners", LISTENERS, known.listeners),
      h("div.tools", filter(view, "match", "User, client or resource")),
      section("Users with a password", USERS, known.users, known.total,
        "None. Start pykbroker with ", code("--user alice:secret"), " to require SASL authentication. ",
        "Then add more with kafka-python's ", code("python -m kafka.admin users alter-scram-credentials"), "."),
      section("Connected clients", CLIENTS, connected.clients, connected.total, "No client is connected."),
      section("ACLs", ACLS, acls.acls, acls.total, known.authorizer
        ? ["None. Add some with kafka-python's ", code("python -m kafka.admin acls create"), ", or with ",
          code("kafka-acls.sh --add"), "."]
        : ["ACLs need an authorizer. Start pykbroker with ", code(`--user admin:secret ${AUTHORIZER}`),
          ". The first user is then a super user."]),
      section("Quotas", QUOTAS, quotas.quotas, quotas.total,
        "None. Set one with an admin client or ", code("kafka-configs.sh --alter --entity-type users"), "."));
  });
}

function policy(authorizer) {
  if (!authorizer) return "There is no authorizer: everyone who connects may read, write and delete everything.";
  const { allows_without_acl, super_users } = authorizer;
  return [
    allows_without_acl ? "A resource without an ACL is open to everyone. " : "Users may do only what an ACL allows. ",
    super_users.length ? ["Super users may do everything: ", h("b", super_users.join(", "))] : "There is no super user",
    ".",
  ];
}

function login({ mechanisms, client_certificate: wish }) {
  const ways = wish === "none" ? mechanisms : [...mechanisms, `client certificate ${wish}`];
  return ways.join(", ") || "none: every client is User:ANONYMOUS";
}

function resource({ resource_type, resource, pattern }) {
  const kind = words(resource_type);
  if (pattern === "PREFIXED") return [`every ${kind} that begins with `, code(resource)];
  return resource === "*" ? `every ${kind}` : [`${kind} `, code(resource)];
}
