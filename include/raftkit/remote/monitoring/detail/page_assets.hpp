#pragma once
// The style sheet and the script of the status page.

#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::monitoring::detail {

// No information is conveyed by colour alone. The contrast is at least 4.5:1 in both colour
// schemes.
inline constexpr std::string_view style = R"css(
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
inline constexpr std::string_view script = R"js(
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
    const path = location.pathname + location.search;
    const answer = await fetch(path, { cache: 'no-store', signal: stop.signal });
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

}  // namespace remote::monitoring::detail
RAFTKIT_NAMESPACE_END
