#include "overview_page.hpp"

#include <algorithm>

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

#include <serving/config/pasted_text.hpp>
#include <serving/member_changes.hpp>

#include "size_text.hpp"

namespace serving {

using raftkit::u64;

namespace {

// No information is conveyed by colour alone. The contrast is at least 4.5:1 in both colour
// schemes.
constexpr std::string_view style = R"css(
:root { color-scheme: light dark; --page: #fff; --text: #1b1b1b; --quiet: #595959; --line: #d4d4d4;
  --link: #0b57c2; --ok: #13672f; --warning: #8a4b00; --problem: #b3141c; --on: #fff; }
@media (prefers-color-scheme: dark) { :root { --page: #161718; --text: #e6e6e6; --quiet: #a5a8ab;
  --line: #3b3e41; --link: #8ab8ff; --ok: #7fd79a; --warning: #f3b45c;
  --problem: #ff9a94; --on: #161718; } }
* { box-sizing: border-box; }
body { margin: 0 auto; padding: 12px 16px 24px; max-width: 1080px; background: var(--page);
  color: var(--text); font: 14px/1.45 system-ui, sans-serif; }
header { display: flex; flex-wrap: wrap; gap: 0 16px; align-items: baseline;
  margin-bottom: 8px; }
h1 { margin: 0; font-size: 18px; overflow-wrap: anywhere; }
h1 span { color: var(--quiet); font-weight: normal; }
h2 { margin: 20px 0 4px; font-size: 14px; }
p { margin: 4px 0; }
a { color: var(--link); }
:focus-visible { outline: 2px solid var(--link); outline-offset: 2px; }
.state { margin: 0; padding: 8px 10px; border: 1px solid var(--line); border-left: 6px solid; }
.state b, td b { text-transform: uppercase; }
.state b { margin-right: 6px; padding: 1px 6px; color: var(--on); }
.ok { border-left-color: var(--ok); } .ok b { background: var(--ok); }
.warning { border-left-color: var(--warning); } .warning b { background: var(--warning); }
.problem { border-left-color: var(--problem); } .problem b { background: var(--problem); }
td b { color: var(--problem); }
.quiet { color: var(--quiet); }
.wide { margin: -4px; padding: 4px; overflow-x: auto; }
table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 4px 24px 4px 0; border-bottom: 1px solid var(--line); text-align: left;
  white-space: nowrap; }
th { color: var(--quiet); font-weight: normal; }
.number { text-align: right; }
dl { display: grid; grid-template-columns: repeat(auto-fill, minmax(150px, 1fr)); gap: 6px 16px;
  margin: 4px 0; font-variant-numeric: tabular-nums; }
dt { color: var(--quiet); }
dd { margin: 0; overflow-wrap: anywhere; }
.whole { grid-column: 1 / -1; }
progress { width: 120px; vertical-align: middle; }
ol { margin: 4px 0; padding: 0; list-style: none; }
li { padding: 3px 0; border-bottom: 1px solid var(--line); overflow-wrap: anywhere;
  font: 12.5px/1.45 ui-monospace, monospace; }
footer { display: flex; flex-wrap: wrap; gap: 4px 20px; margin-top: 20px;
  color: var(--quiet); }
@media (max-width: 600px) {
  table { width: 100%; }
  tr { display: grid; grid-template-columns: 9fr 6fr 6fr 4fr; gap: 0 8px; padding: 4px 0;
    border-bottom: 1px solid var(--line); }
  th, td { padding: 0; border: 0; white-space: normal; overflow-wrap: anywhere; }
  #groups + div tr { grid-template-columns: 3fr 7fr 5fr 6fr; }
  th:nth-child(n+5), #snapshots + div thead { display: none; }
  td[data-name], #snapshots + div td { grid-column: 1 / -1; text-align: left; }
  td[data-name] { color: var(--quiet); }
  td[data-name]::before { content: attr(data-name) ": "; } }
)css";

// The script updates only the changed elements, which preserves the focus, the selection and the
// position of a screen reader.
constexpr std::string_view script = R"js(
const seconds = 2, page = document.getElementById('page'), goes = document.getElementById('goes');
const icon = document.querySelector('link[rel=icon]');
let title = document.title;
const take = (old, now) => {
  if (old.nodeName !== now.nodeName) return old.replaceWith(document.importNode(now, true));
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== now.data) old.data = now.data;
    return;
  }
  for (const { name } of [...old.attributes])
    if (!now.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of now.attributes)
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const mine = [...old.childNodes], theirs = [...now.childNodes];
  theirs.forEach((each, at) =>
    at < mine.length ? take(mine[at], each) : old.append(document.importNode(each, true)));
  mine.slice(theirs.length).forEach(each => each.remove());
};
const look = async () => {
  try {
    const stop = new AbortController(), late = setTimeout(() => stop.abort(), 5000);
    const answer = await fetch(location.pathname, { cache: 'no-store', signal: stop.signal });
    const text = await answer.text();
    clearTimeout(late);
    if (!answer.ok) throw new Error(text);
    // Its style has another nonce than this one's, and the browser would complain.
    const plain = text.replace(/<style[^]*?<\/style>/, '');
    const now = new DOMParser().parseFromString(plain, 'text/html');
    take(page, now.getElementById('page'));
    take(icon, now.querySelector('link[rel=icon]'));
    document.title = title = now.title;
  } catch {
    const state = page.querySelector('.state'), since = page.querySelector('time').textContent;
    const text = 'This node is not responding. The data below is from ' + since +
      '. The process may have exited. Check its log, or open the page of another member.';
    if (state.lastChild.data !== text) {
      state.className = 'state problem';
      state.firstChild.textContent = 'no answer';
      state.lastChild.data = text;
      document.title = 'NO ANSWER: ' + title.replace(/^[^:]*: /, '');
    }
  }
};
const again = async () => {
  if (goes.checked) await look();
  setTimeout(again, seconds * 1000);
};
goes.parentNode.hidden = false;
setTimeout(again, seconds * 1000);
)js";

// The icon shows the health by its shape as well as by its colour.
constexpr const char* icon_of(health security) {
    switch (security) {
        case health::ok: return "%3Ccircle cx='8' cy='8' r='6' fill='%232e9e4f'/%3E";
        case health::warning: return "%3Cpath d='M8 1l7 14H1z' fill='%23e08a00'/%3E";
        case health::problem: return "%3Cpath d='M2 2h12v12H2z' fill='%23d92b2b'/%3E";
    }
    return "";
}

std::string number(u64 value) { return std::to_string(value); }
std::string number_or_dash(u64 value) { return value == raftkit::unmeasured ? "–" : number(value); }

std::string duration_text(u64 seconds) {
    const u64 days = seconds / 86400, hours = seconds / 3600, minutes = seconds / 60;
    if (days != 0) return number(days) + " d " + number(hours % 24) + " h";
    if (hours != 0) return number(hours) + " h " + number(minutes % 60) + " min";
    return minutes != 0 ? number(minutes) + " min" : number(seconds) + " s";
}

std::string definition_item(const char* name, const std::string& html, const char* kind = "") {
    return "<div" + std::string(kind) + "><dt>" + name + "</dt><dd>" + html + "</dd></div>\n";
}

// Returns the member's name, as a link to its status page if its address is known.
std::string link_to(const overview& view, const overview::member& member) {
    std::string name = "node " + number(member.id.value);
    if (member.id == view.status.self) return name + " (this node)";
    if (member.client_address.empty()) return name;
    return (view.secured ? "<a href=\"https://" : "<a href=\"http://") +
           escape_html(member.client_address) + std::string(overview_path) + "\">" + name + "</a>";
}

// Returns the heading and the start of a table. A column whose name begins with '#' holds numbers.
std::string table_start(const std::string& id, const char* title,
                        std::initializer_list<std::string> columns) {
    std::string text = "<h2 id=\"" + id + "\">" + title +
                       "</h2>\n<div class=\"wide\" tabindex=\"0\" role=\"region\" "
                       "aria-labelledby=\"" +
                       id + "\"><table>\n<thead><tr>";
    for (const std::string& each : columns) {
        text += each[0] == '#' ? "<th scope=\"col\" class=\"number\">" + each.substr(1)
                               : "<th scope=\"col\">" + each;
        text += "</th>";
    }
    return text + "</tr></thead>\n<tbody>\n";
}

std::string address_cells(const overview::member& member) {
    return "<td data-name=\"Peer address\">" + escape_html(member.address) +
           "</td><td data-name=\"Client address\">" +
           (member.client_address.empty() ? "–" : escape_html(member.client_address)) + "</td>";
}

std::string members_section(const overview& view) {
    std::string text = table_start(
        "members", "Members",
        {"Node", "State", "Role", "#Lag", "#Match index", "Peer address", "Client address"});
    for (const overview::member& each : view.members) {
        // A pre-candidate is shown as "candidate", because the longer word is too wide for a phone.
        const bool campaigning = view.status.role == raftkit::role_kind::candidate ||
                                 view.status.role == raftkit::role_kind::pre_candidate;
        const char* const role =
            campaigning && each.id == view.status.self ? "candidate" : role_of(view, each);
        text += "<tr><td>" + link_to(view, each) + "</td><td>" +
                (each.unresponsive ? "<b>silent</b>" : "up") + "</td><td>" + role +
                "</td><td class=\"number\">" + number_or_dash(each.lag) +
                "</td><td class=\"number\" data-name=\"Match index\">" +
                number_or_dash(each.match) + "</td>" + address_cells(each) + "</tr>\n";
    }
    text += "</tbody></table></div>\n";
    const overview::member* leader = view.find(view.status.leader);
    if (leader != nullptr && leader->id != view.status.self) {
        text +=
            "<p class=\"quiet\">Only the leader knows the replication progress of the other "
            "members: see " +
            link_to(view, *leader) + ".</p>\n";
    }
    return text;
}

// Lists the nodes of a cluster with several groups.
std::string nodes_section(const overview& view) {
    std::string text =
        table_start("members", "Nodes",
                    {"Node", "State", "#Groups", "#Leads", "Peer address", "Client address"});
    for (const overview::member& each : view.members) {
        text += "<tr><td>" + link_to(view, each) + "</td><td>" +
                (each.unresponsive ? "<b>silent</b>" : "up") + "</td><td class=\"number\">" +
                number(view.groups_with_member(each.id)) + "</td><td class=\"number\">" +
                number(view.groups_led_by(each.id)) + "</td>" + address_cells(each) + "</tr>\n";
    }
    return text + "</tbody></table></div>\n";
}

std::string groups_section(const overview& view) {
    std::string text = table_start(
        "groups", "Groups",
        {"Group", "Slots", "Leader", "Replica", "#Keys", "#Term", "#Applied index", "Members"});
    for (const overview::group& each : view.groups) {
        std::string state = name_of(each.readiness), members;
        std::ranges::replace(state, '_', ' ');
        for (const raftkit::node_id id : each.voters) members += ", " + number(id.value);
        for (const raftkit::node_id id : each.learners)
            members += ", " + number(id.value) + " (learner)";
        const bool ready = each.readiness == raftkit::node_readiness::state::ready;
        text += "<tr><td>" + number(each.number) + "</td><td>" + escape_html(each.slots) +
                "</td><td>" + (each.leader ? "node " + number(each.leader.value) : "<b>none</b>") +
                "</td><td>" + (ready ? state : "<b>" + state + "</b>") +
                "</td><td class=\"number\" data-name=\"Keys\">" + number(each.keys) +
                "</td><td class=\"number\" data-name=\"Term\">" + number(each.term) +
                "</td><td class=\"number\" data-name=\"Applied index\">" + number(each.applied) +
                "</td><td data-name=\"Members\">" + (members.empty() ? "–" : members.substr(2)) +
                "</td></tr>\n";
    }
    return text + "</tbody></table></div>\n";
}

std::string node_section(const overview& view) {
    const raftkit::node_status& now = view.status;
    const std::string uptime =
        definition_item("Uptime", duration_text(static_cast<u64>(view.uptime.ns) / 1'000'000'000));
    const std::string cluster = definition_item("Cluster id", cluster_id_text(now.cluster));
    if (!view.groups.empty()) return "<h2>This node</h2>\n<dl>\n" + uptime + cluster + "</dl>\n";
    return "<h2>This node</h2>\n<dl>\n" + definition_item("Role", name_of(now.role)) +
           definition_item("Term", number(now.term.value)) +
           definition_item("Leader", now.leader ? "node " + number(now.leader.value) : "unknown") +
           definition_item("Phase", name_of(now.phase)) +
           definition_item("Commit index", number(now.commit.value)) +
           definition_item("Applied index", number(now.applied.value)) +
           definition_item("Log entries", now.last < now.first ? "empty"
                                                               : number(now.first.value) + " to " +
                                                                     number(now.last.value)) +
           uptime +
           definition_item(
               "Feature level",
               number(now.level) + (now.level == 1 && now.last ? " (compatible with 0.1)" : "")) +
           cluster + "</dl>\n";
}

std::string activity_text(const overview::transfer& transfer) {
    const std::string_view what = transfer.activity;
    const std::string peer = "node " + number(transfer.peer.value);
    if (what == "send")
        return (transfer.wait_reason ? "waiting to be sent to " : "being sent to ") + peer;
    if (what == "receive") return "being received from " + peer;
    if (what == "restore") return "being restored on this node";
    return what == "wait" ? "waiting to be saved" : "being saved on this node";
}

std::string snapshots_section(const overview& view) {
    if (view.transfers.empty())
        return "<h2 id=\"snapshots\">Snapshots in progress</h2>\n<p class=\"quiet\">None.</p>\n";
    std::string text =
        table_start("snapshots", "Snapshots in progress", {"Activity", "Progress", "#Index"});
    for (const overview::transfer& each : view.transfers) {
        const std::string activity =
            (each.group != 0 ? "group " + number(each.group) + ": " : "") + activity_text(each);
        std::string done = size_text(each.bytes);
        if (each.bytes_total != 0) {
            const u64 percent = static_cast<u64>(
                100.0 * static_cast<double>(std::min(each.bytes, each.bytes_total)) /
                static_cast<double>(each.bytes_total));
            done = "<progress max=\"100\" value=\"" + number(percent) + "\" aria-label=\"" +
                   activity + "\"></progress> " + number(percent) + " % of " +
                   size_text(each.bytes_total);
        }
        text += "<tr><td>" + activity + "</td><td>" + done +
                "</td><td class=\"number\" data-name=\"Index\">" + number(each.index) +
                "</td></tr>\n";
    }
    return text + "</tbody></table></div>\n";
}

std::string disk_section(const overview& view) {
    const raftkit::node_status& now = view.status;
    const u64 newest = now.newest_snapshot.at.index.value;
    const std::string free =
        view.free_bytes == raftkit::unmeasured ? "–" : size_text(view.free_bytes);
    const std::string snapshots =
        view.groups.empty()
            ? definition_item("Newest snapshot",
                              newest == 0 ? "none" : size_text(now.snapshot_bytes)) +
                  definition_item("Snapshot index", newest == 0 ? "–" : number(newest))
            : definition_item("Newest snapshots", size_text(now.snapshot_bytes));
    return "<h2>Disk</h2>\n<dl>\n" + definition_item("Free space", free) +
           definition_item("Log size", size_text(now.log_bytes)) + snapshots +
           definition_item("Snapshots kept", number(now.snapshots_kept)) +
           definition_item("Data directory", escape_html(view.directory), " class=\"whole\"") +
           "</dl>\n";
}

std::string security_section(const overview& view) {
    const overview::security_summary& security = view.protection;
    std::string text = "<h2>Security</h2>\n<dl>\n" +
                       definition_item("Peer connections", escape_html(security.peers)) +
                       definition_item("Client connections", escape_html(security.clients));
    for (const auto& [file, expiry] : security.certificates)
        text +=
            definition_item("Certificate", escape_html(file) + " expires " + escape_html(expiry),
                            " class=\"whole\"");
    for (const std::string& each : security.open_ports)
        text += definition_item("Unprotected port", "<b>" + escape_html(each) + "</b>",
                                " class=\"whole\"");
    return text + "</dl>\n";
}

std::string warnings_section(const overview& view) {
    std::string text = "<h2>Recent warnings in this node's log</h2>\n";
    if (view.warnings.empty())
        return text + "<p class=\"quiet\">None since the node started.</p>\n";
    text += "<ol>\n";
    for (const std::string& each : view.warnings) text += "<li>" + escape_html(each) + "</li>\n";
    return text + "</ol>\n";
}

std::string upper(std::string text) {
    for (char& each : text) {
        if (each >= 'a' && each <= 'z') each = static_cast<char>(each - 0x20);
    }
    return text;
}

}  // namespace

std::string escape_html(std::string_view text) {
    std::string out;
    for (const character& each : split_characters(text)) {
        const auto byte = static_cast<unsigned char>(each.bytes[0]);
        if (byte < 0x20 || byte == 0x7f || each.kind == character_kind::not_utf8) {
            constexpr char digits[] = "0123456789abcdef";
            out += std::string("\\x") + digits[byte >> 4] + digits[byte & 15];
        } else if (byte == '&' || byte == '<' || byte == '>' || byte == '"' || byte == '\'') {
            out += "&#" + std::to_string(byte) + ";";
        } else {
            out += each.bytes;
        }
    }
    return out;
}

std::string overview_page(const overview& view, const std::string& nonce) {
    const health_report report = assess_health(view);
    const std::string state = name_of(report.severity);
    const std::string node = escape_html(view.program) + " node " + number(view.status.self.value);
    std::string time = raftkit::server_tools::utc_text(view.unix_ms).data();
    time = time.substr(0, 10) + " " + time.substr(11, 8) + " UTC";
    const bool named = view.cluster_name != view.program;
    const std::string cluster = named ? ", cluster " + escape_html(view.cluster_name) : "";
    std::string text = "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n";
    text += "<title>" + upper(state) + ": " + node + cluster + "</title>\n";
    text +=
        "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
        "<link rel=\"icon\" href=\"data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' "
        "viewBox='0 0 16 16'%3E";
    text += std::string(icon_of(report.severity)) + "%3C/svg%3E\">\n";
    text += "<noscript><meta http-equiv=\"refresh\" content=\"5\"></noscript>\n";
    text += "<style nonce=\"" + nonce + "\">" + std::string(style) + "</style>\n</head>\n<body>\n";
    text += "<main id=\"page\">\n<header><h1>" + node + "<span>" + cluster +
            "</span></h1><span class=\"quiet\">as of <time>" + time + "</time></span></header>\n";
    text += "<p class=\"state " + state + "\" role=\"status\"><b>" + state + "</b>" +
            escape_html(report.text) + "</p>\n";
    text +=
        view.groups.empty() ? members_section(view) : nodes_section(view) + groups_section(view);
    text += snapshots_section(view) + node_section(view) + disk_section(view) +
            security_section(view) + warnings_section(view);
    text += "</main>\n<footer>";
    text +=
        "<label hidden><input type=\"checkbox\" id=\"goes\" checked> Refresh "
        "automatically</label> ";
    text += "<a href=\"" + std::string(overview_data_path) +
            "\">this page as JSON</a> <a href=\"/metrics\">metrics</a></footer>\n";
    return text + "<script nonce=\"" + nonce + "\">" + std::string(script) +
           "</script>\n</body>\n</html>\n";
}

web_response overview_response(const overview& view, std::string_view path) {
    std::string headers = "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n";
    if (path == overview_data_path) return {"application/json", headers, overview_json(view)};
    const std::string nonce = number(raftkit::os_random());
    headers +=
        "Referrer-Policy: no-referrer\r\nContent-Security-Policy: default-src 'none'; connect-src "
        "'self'; img-src data:; style-src 'nonce-" +
        nonce + "'; script-src 'nonce-" + nonce +
        "'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n";
    return {"text/html; charset=utf-8", headers, overview_page(view, nonce)};
}

}  // namespace serving
