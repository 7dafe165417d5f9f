#pragma once
// Renders the events of a failed simulation as one HTML page, with a lane for each node. The page
// has no scripts and loads no other resources.

#include <algorithm>
#include <cstdio>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/testing/words.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

// A row of a lane. An event in a row from `step` to `wall_clock` starts a bar, which lasts until
// the next event in that row of that lane. An event in any other row is drawn as a marker.
enum class lane_row : u8 { step, role, network, wall_clock, fault, snapshot, membership };

struct timeline_event {
    instant at;
    node_id node;  // 0 for a step of the scenario
    lane_row row;
    std::string_view style;  // a CSS class; if it is empty, the event only ends the previous bar
    std::string text;
};

// Returns `text` as HTML, shortened to `size_max` bytes before it is escaped.
inline std::string escape_html(std::string_view text, std::size_t size_max = 200) {
    std::string html;
    for (const char each : text.substr(0, size_max)) {
        const bool special = std::string_view("&<>\"'").find(each) != std::string_view::npos;
        html += special ? "&#" + std::to_string(int{each}) + ";" : std::string(1, each);
    }
    return text.size() > size_max ? html + "..." : html;
}

inline std::string decimal(double value, int decimals) {
    char text[40];
    std::snprintf(text, sizeof text, "%.*f", decimals, value);
    return text;
}
inline std::string seconds_text(instant at, int decimals = 3) {
    return decimal(static_cast<double>(at.ns) / 1e9, decimals) + " s";
}

inline constexpr std::string_view timeline_style = R"(
body{font:14px/1.4 system-ui,sans-serif;margin:20px 32px;min-width:800px;color:#111;background:#fff}
h1{font-size:22px;margin:0}h2{font-size:16px;margin:22px 0 6px}
pre{white-space:pre-wrap;overflow-wrap:anywhere;padding:10px;margin:8px 0;max-height:260px;
overflow:auto;background:#fdeeee;border-left:4px solid #c00}
.chart{position:relative;margin:0 24px 0 64px;padding-top:22px;font-size:12px}
.lane{position:relative;height:62px;border-top:1px solid #ccc}.lane.steps{height:26px}
.lane>b{position:absolute;left:-64px;top:calc(50% - 10px);font-size:14px}.failed>b{color:#c00}
.chart i{position:absolute;overflow:hidden;white-space:nowrap;text-overflow:ellipsis;min-width:2px}
i{font-style:normal;text-indent:3px}
.chart u{position:absolute;z-index:1;width:14px;margin-left:-7px}
u{text-decoration:none;text-align:center;line-height:14px}
.row0{top:3px}.row1{top:16px}.row0,.row1{height:20px;line-height:20px;box-shadow:-1px 0 #fff}
.row2{top:37px;height:5px}.row3{top:43px;height:4px}.row4{top:1px}.row5,.row6{top:47px}
.step{background:#e8e4f3}.step:last-of-type{background:#c00;color:#fff}
.leader{background:#1b7837;color:#fff}.follower{background:#c6dbef}.candidate{background:#fdd048}
.learner{background:#a6e6dc}.starting{background:#ddd}.down{background:#444;color:#fff}
.removed{background:repeating-linear-gradient(45deg,#fff 0 4px,#ddd 4px 8px)}
.partitioned{background:#e66101}.skewed{background:#9c27b0}
.fault:after{content:"\25bc";color:#c00}.member:after{content:"\25a0";color:#087f70}
.saved:after{content:"\25cf";color:#2166ac}.received:after{content:"\25c6";color:#2166ac}
.restored:after{content:"\25cb";color:#2166ac}
.tick{position:absolute;top:22px;bottom:0;border-left:1px solid #e4e4e4}
.tick span{position:absolute;bottom:2px;left:3px;white-space:nowrap;color:#555}
.end{position:absolute;top:0;bottom:0;right:-2px;border-right:2px solid #c00;padding-right:5px;
color:#c00;font-weight:bold;pointer-events:none}
.legend span{display:inline-block;margin-right:14px}
.legend i{display:inline-block;width:20px;height:12px}
td,th{padding:1px 14px 1px 0;text-align:left}td:first-child{text-align:right}
tr:last-child{color:#c00;font-weight:bold})";

// The events of one run, in the order in which they happened.
class timeline {
public:
    std::vector<timeline_event> events;
    instant failed_at{};
    node_id failed_node;  // 0 if the failure was not detected on a particular node

    /// Returns the page. Its size is bounded, because a long run is shown only in part.
    std::string page(const std::string& title, const std::string& failure) const {
        const auto start_of_last = [&](std::size_t count) {
            return events.size() > count ? events.size() - count : 0;
        };
        const std::size_t overview = start_of_last(overview_events_max);
        std::size_t step = start_of_last(step_events_max);
        for (std::size_t i = step; i < events.size(); ++i) {
            if (events[i].row == lane_row::step) step = i;
        }
        // After a long wait without events, that wait would fill the whole chart of the step.
        const instant last = events.empty() ? failed_at : events.back().at;
        const duration busy = events.empty() ? duration{} : last - events[step].at;
        const bool is_stalled = failed_at - last > std::max(busy, seconds(10));
        const instant step_until = is_stalled ? last + (busy / 4 + milliseconds(100)) : failed_at;
        return "<!DOCTYPE html>\n<html lang=en><meta charset=utf-8><title>" + escape_html(title) +
               "</title>\n<style>" + std::string(timeline_style) + "</style>\n<h1>" +
               escape_html(title) + "</h1><pre>" + escape_html(failure, 8000) + "</pre>\n" +
               legend() + "<h2>The step that failed" +
               (is_stalled ? ", until the cluster stalled" : "") + "</h2>" +
               chart(step, step_until) + "<h2>" +
               (overview == 0 ? "The whole run"
                              : "The end of the run (" + std::to_string(overview) +
                                    " earlier events are omitted)") +
               "</h2>" + chart(overview, failed_at) + "<h2>The last events</h2>" +
               table(start_of_last(table_events)) + "</html>\n";
    }

private:
    static constexpr std::size_t overview_events_max = 1500, step_events_max = 300,
                                 table_events = 30;

    static std::string legend() {
        const auto item = [](const std::string& tag, const char* style, const char* meaning) {
            return "<span><" + tag + " class=" + style + "></" + tag + "> " + meaning + "</span>";
        };
        std::string html = "<div class=legend>";
        for (const char* role : {"leader", "follower", "candidate", "learner", "starting", "down"})
            html += item("i", role, role);
        return html + item("i", "removed", "not a member") + "<span>T3 = term 3</span><br>" +
               item("u", "fault", "crash, power cut or shutdown") +
               item("i", "partitioned", "partitioned") + item("i", "skewed", "wrong wall clock") +
               item("u", "member", "membership change") + item("u", "saved", "snapshot saved") +
               item("u", "received", "snapshot received") +
               item("u", "restored", "snapshot restored") +
               "<br>Time is simulated. The red step is the one that failed. Hover over a bar or a "
               "marker for details.</div>\n";
    }

    // Draws the time from the event number `first` to `end`, which is not before the last event.
    std::string chart(std::size_t first, instant end) const {
        const instant from = first == 0 ? instant{} : events[first].at;
        const i64 length = std::max<i64>((end - from).ns, 1);
        const auto percent = [&](duration part) {
            return decimal(100.0 * static_cast<double>(part.ns) / static_cast<double>(length), 2) +
                   "%";
        };
        std::map<node_id, std::string> lanes;
        const auto draw = [&](const timeline_event& event, instant until) {
            const bool is_bar = event.row < lane_row::fault;
            const instant start = std::max(event.at, from);
            std::string& lane = lanes[event.node];
            if (event.style.empty()) return;
            lane += std::string(is_bar ? "<i" : "<u") + " class=\"row" +
                    std::to_string(static_cast<int>(event.row)) + " " + std::string(event.style) +
                    "\" title=\"" + seconds_text(event.at) + ": " + escape_html(event.text) +
                    "\" style=\"left:" + percent(start - from) +
                    (is_bar ? ";width:" + percent(until - start) : "") + "\">";
            // About 160 characters fit across a chart. A short role bar shows only its term.
            const auto fitting = static_cast<std::size_t>((until - start).ns / (length / 160 + 1));
            std::string_view label = event.text;
            if (event.row == lane_row::role && label.size() >= fitting)
                label = label.substr(0, label.find(' '));
            if (event.row <= lane_row::role && std::min<std::size_t>(label.size(), 12) < fitting)
                lane += escape_html(label);
            lane += is_bar ? "</i>\n" : "</u>\n";
        };
        std::map<std::pair<node_id, lane_row>, const timeline_event*> open_bars;
        for (std::size_t i = 0; i < events.size(); ++i) {
            const timeline_event& event = events[i];
            const timeline_event* finished =
                event.row < lane_row::fault
                    ? std::exchange(open_bars[{event.node, event.row}], &event)
                    : &event;
            if (finished != nullptr && i >= first) draw(*finished, event.at);
        }
        for (const auto& bar : open_bars) draw(*bar.second, end);

        // The ticks are 1, 2 or 5 times a power of ten apart.
        i64 tick = milliseconds(1).ns;
        for (int i = 0; length / tick > 12; ++i) tick = i % 3 == 1 ? tick * 5 / 2 : tick * 2;
        std::string html = "<div class=chart>";
        for (i64 at = (from.ns + tick - 1) / tick * tick; at < end.ns - tick / 2; at += tick) {
            html += "<div class=tick style=\"left:" + percent(instant{at} - from) + "\"><span>" +
                    seconds_text({at}, tick < seconds(1).ns ? 3 : 0) + "</span></div>";
        }
        for (const auto& [node, lane] : lanes) {
            const char* style = !node ? " steps" : node == failed_node ? " failed" : "";
            html += std::string("<div class=\"lane") + style + "\"><b>" +
                    (node ? "node " + words(node) : "step") + "</b>" + lane + "</div>\n";
        }
        return html + "<div class=\"lane steps\"><b>time</b></div><div class=end>failure" +
               (failed_node ? " on node " + words(failed_node) : "") + " at " +
               seconds_text(failed_at) + (end < failed_at ? " &rarr;" : "") + "</div></div>\n";
    }

    std::string table(std::size_t first) const {
        std::string html = "<table><tr><th>Time<th>Node<th>Event\n";
        const auto add_row = [&](instant at, node_id node, std::string_view text) {
            html += "<tr><td>" + seconds_text(at) + "<td>" +
                    (node ? "node " + words(node) : "all") + "<td>" + escape_html(text) + "\n";
        };
        for (std::size_t i = first; i < events.size(); ++i)
            add_row(events[i].at, events[i].node, events[i].text);
        add_row(failed_at, failed_node, "failure");
        return html + "</table>\n";
    }
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
