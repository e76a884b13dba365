// An embedded store behind HTTP. The definition lists the calls. To test your own engine, change store.hpp.
//
// Values are JSON, of any length. They are stored as they come and never parsed on the way out, so that damage reaches Partita.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <signal.h>

#include <atomic>
#include <cstring>
#include <thread>

#include "store.hpp"

static std::shared_mutex calls;  // they share it, so they overlap; only the close has it alone
static std::atomic<bool> is_closing;
static Options options;
static std::optional<Store> store;
static std::mutex holding;  // guards snapshots
static std::map<string, std::shared_ptr<View>> snapshots;

static std::shared_ptr<View> held(const string& number) {
    std::lock_guard guard(holding);
    if (!snapshots.count(number)) throw std::runtime_error("no such snapshot");
    return snapshots[number];
}

// Releases the snapshot with this number, and holds the next one instead, unless that is null.
static void hold(const string& number, std::shared_ptr<View> next) {
    std::lock_guard guard(holding);
    if (next) snapshots[number] = next;
    else snapshots.erase(number);
}

// The writes in a body. Each is a space, unless the path has named it, a key and a value. Texts have no escapes.
static std::vector<Write> batch(const Words& space, const string& body) {
    auto unquoted = [](const string& word) { return word[0] == '"' ? word.substr(1, word.size() - 2) : word; };
    std::vector<Write> writes;
    Words words = space;
    for (size_t start, end = 0; (start = body.find_first_not_of("[], \n", end)) != string::npos;) {
        end = body.find_first_of("[], \n", body[start] == '"' ? body.find('"', start + 1) : start);
        words.push_back(body.substr(start, end - start));
        if (words.size() < 3) continue;
        writes.push_back({unquoted(words[0]), unquoted(words[1]), words[2] == "null" ? std::nullopt : std::optional(words[2])});
        words = space;
    }
    if (words != space) throw std::runtime_error("a write needs a space, a key and a value");
    return writes;
}

template <class Items, class Show>
static string joined(const Items& items, Show show) {
    string text;
    for (auto& item : items) text += (text.empty() ? "" : ",") + show(item);
    return text;
}

static string in_quotes(const string& word) { return '"' + word + '"'; }

static string listing(const Entries& entries) {
    return '[' + joined(entries, [](auto& entry) { return '[' + in_quotes(entry.first) + ',' + entry.second + ']'; }) + ']';
}

// All entries of a second store, in a folder that a crash has left.
static string recover(const string& folder) {
    Store second(folder, options);
    string members = joined(second.spaces(), [&](auto& space) { return in_quotes(space) + ':' + listing(second.scan(space)); });
    second.close();
    return '{' + members + '}';
}

// The answer to a request. A call is known by its method, the first part of its path, and the number of further parts.
static string perform(const string& method, const string& path, const string& body) {
    Words parts = split(path.substr(1), '/'), p(parts.begin() + 1, parts.end());
    string call = method + ' ' + parts[0] + ' ' + std::to_string(p.size());
    if (call == "GET key 2") return store->get(p[0], p[1]).value_or("null");
    if (call == "GET entries 1") return listing(store->scan(p[0]));
    if (call == "GET range 3") return listing(store->range(p[0], p[1], p[2], false));
    if (call == "GET reverse-range 3") return listing(store->range(p[0], p[1], p[2], true));
    if (call == "GET snapshot 3") return held(p[0])->get(p[1], p[2]).value_or("null");
    if (call == "GET snapshot 2") return listing(held(p[0])->scan(p[1]));
    if (call == "GET spaces 0") return '[' + joined(store->spaces(), in_quotes) + ']';
    if (call == "POST recover 0") return recover(body);

    if (call == "PUT key 2") store->write({Write{p[0], p[1], body}});
    else if (call == "DELETE key 2") store->write({Write{p[0], p[1], std::nullopt}});
    else if (call == "POST batch 0" || call == "POST batch 1") store->write(batch(p, body));
    else if (call == "POST load 1") store->load(batch(p, body));
    else if (call == "DELETE entries 1") store->clear(p[0]);
    else if (call == "DELETE range 3") store->delete_range(p[0], p[1], p[2]);
    else if (call == "PUT snapshot 1") hold(p[0], store->snapshot());
    else if (call == "DELETE snapshot 1") hold(p[0], nullptr);
    else if (call == "PUT space 1") store->create_space(p[0]);
    else if (call == "DELETE space 1") store->drop_space(p[0]);
    else if (call == "POST sync 0") store->sync();
    else if (call == "POST compact 0") store->compact();
    else if (call == "GET verify 0") store->verify();
    else throw std::runtime_error("no such call");
    return "";
}

// Answers the requests of one connection. It ends if one is cut short, because a part of a value must not be stored.
static void serve(int accepted) try {
    File connection(accepted);
    int yes = 1;
    setsockopt(accepted, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    for (string input; !is_closing;) {  // a stream of calls could otherwise keep the close waiting
        while (input.find("\r\n\r\n") == string::npos) {
            if (!connection.read(input)) return;
        }
        string head = input.substr(0, input.find("\r\n\r\n") + 4);
        const char* header = strcasestr(head.c_str(), "\ncontent-length:");
        size_t length = header ? std::stoul(std::strchr(header, ':') + 1) : 0;
        while (input.size() - head.size() < length) {
            if (!connection.read(input)) return;
        }
        Words words = split(head, ' ');
        string method = words.at(0), path = words.at(1), status = "200", answer;
        try {
            std::shared_lock call(calls);
            answer = perform(method, path, input.substr(head.size(), length));
        } catch (const std::exception& error) {  // a write may have happened all the same, and that is how Partita takes a 500
            std::fprintf(stderr, "%s %s: %s\n", method.c_str(), path.c_str(), error.what());
            status = "500";
            answer = error.what();
        }
        input.erase(0, head.size() + length);
        connection.write("HTTP/1.1 " + status + " -\r\nContent-Length: " + std::to_string(answer.size()) + "\r\n\r\n" + answer);
    }
} catch (const std::exception&) {  // the client has gone, or does not speak HTTP
}

static int listen_at(const string& address) {
    Words parts = split(address, ':');
    sockaddr_in at{};
    if (parts.size() != 2 || !inet_aton(parts[0].c_str(), &at.sin_addr)) throw std::runtime_error("expected an IPv4 address and a port");
    at.sin_family = AF_INET;
    at.sin_port = htons(std::stoi(parts[1]));
    int listener = checked(socket(AF_INET, SOCK_STREAM, 0), "socket"), yes = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    checked(bind(listener, reinterpret_cast<sockaddr*>(&at), sizeof at), "bind");
    checked(listen(listener, 128), "listen");
    return listener;
}

int main(int count, char** arguments) try {
    if (count != 6) throw std::runtime_error("expected: address, data, synced or unsynced, checksum, writes between compactions");
    options = {string(arguments[3]) != "unsynced", arguments[4], std::stoi(arguments[5])};
    signal(SIGPIPE, SIG_IGN);
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, nullptr);  // it then waits for `sigwait`, and interrupts no call
    // The store comes first, because Partita takes an open port to mean that it is open.
    store.emplace(arguments[2], options);
    std::thread([listener = listen_at(arguments[1])] {
        while (true) {
            if (int accepted = accept(listener, nullptr, nullptr); accepted >= 0) std::thread(serve, accepted).detach();
        }
    }).detach();
    int received;
    sigwait(&stop, &received);
    is_closing = true;
    calls.lock();  // it is never unlocked, so that no request follows the close
    snapshots.clear();
    store->close();
    store.reset();
    _exit(0);  // a return would destroy what other threads still use
} catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", error.what());
    _exit(1);
}
