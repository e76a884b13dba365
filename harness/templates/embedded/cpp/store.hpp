// YOUR ENGINE GOES HERE. Keep the public methods of Store and the reads of View, and make them call your engine. Many threads
// call them at once. Throw an exception for any error.
//
// This engine has its entries in memory, and its changes in a log. A line of the log is a checksum and the words of some
// changes, which a crash leaves whole or not at all. Writers take turns, and readers never wait for the disk.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <system_error>
#include <vector>

using std::string;
using Words = std::vector<string>;
using Entries = std::vector<std::pair<string, string>>;

struct Write {
    string space, key;
    std::optional<string> value;  // none deletes the key
};

struct Options {
    bool synced;        // whether a write is durable when it returns
    string checksum;    // "crc32" or "crc32c"
    int compact_after;  // the number of writes between compactions
};

inline Words split(const string& text, char separator) {
    Words words;
    for (size_t start = 0, end; start <= text.size(); start = end + 1) {
        end = std::min(text.find(separator, start), text.size());
        words.push_back(text.substr(start, end - start));
    }
    return words;
}

// Throws if a system call has failed.
inline ssize_t checked(ssize_t result, const char* call) {
    if (result < 0) throw std::system_error(errno, std::generic_category(), call);
    return result;
}

// A descriptor that closes itself. The streams of C++ can't sync.
class File {
public:
    explicit File(int opened) : descriptor(checked(opened, "open")) {}
    File(const File&) = delete;
    ~File() { ::close(descriptor); }

    // Appends some bytes to the text, unless the file has ended.
    bool read(string& text) const {
        char bytes[65536];
        size_t length = checked(::read(descriptor, bytes, sizeof bytes), "read");
        text.append(bytes, length);
        return length > 0;
    }

    void write(const string& text) const {
        for (size_t done = 0; done < text.size();) done += checked(::write(descriptor, &text[done], text.size() - done), "write");
    }

    void sync() const { checked(fsync(descriptor), "fsync"); }

private:
    const int descriptor;
};

// The reads, which the store and its snapshots have in common. Destroying a snapshot releases it.
class View {
public:
    std::optional<string> get(const string& space, const string& key) const {
        std::shared_lock reading(lock);
        auto& entries = find(space);
        auto entry = entries.find(key);
        return entry == entries.end() ? std::nullopt : std::optional(entry->second);
    }

    Entries scan(const string& space) const {
        std::shared_lock reading(lock);
        return Entries(find(space).begin(), find(space).end());
    }

    Entries range(const string& space, const string& from, const string& to, bool reverse) const {
        std::shared_lock reading(lock);
        Entries entries(find(space).lower_bound(from), find(space).lower_bound(std::max(from, to)));
        if (reverse) std::reverse(entries.begin(), entries.end());
        return entries;
    }

    Words spaces() const {
        std::shared_lock reading(lock);
        Words names;
        for (auto& space : content) names.push_back(space.first);
        return names;
    }

private:
    friend class Store;
    mutable std::shared_mutex lock;
    std::map<string, std::map<string, string>> content;

    const std::map<string, string>& find(const string& space) const {
        if (!content.count(space)) throw std::runtime_error("no such space");
        return content.at(space);
    }

    // Each change is four words: what to do, a space, a key and a value.
    void apply(const Words& words) {
        std::lock_guard changing(lock);
        for (size_t at = 0; at + 4 <= words.size(); at += 4) {
            auto &action = words[at], &space = words[at + 1], &key = words[at + 2], &value = words[at + 3];
            auto& entries = content[space];  // "create" needs no more
            if (action == "put") entries[key] = value;
            else if (action == "delete") entries.erase(key);
            else if (action == "clear") entries.clear();
            else if (action == "drop") content.erase(space);
        }
    }
};

class Store : public View {
public:
    // Opens the store, or recovers it after a crash. Keep all files in this folder: faults strike only there.
    Store(const string& folder, const Options& options) : folder(folder), options(options) {
        replay(*this);
        // Nobody may read what a power cut can still undo. Syncing the old log would not do: its end may be torn, and what a
        // failed sync has left in the cache is never written. So a new log replaces it.
        sync_folder();
        rewrite();
    }

    std::shared_ptr<View> snapshot() const {
        std::shared_lock reading(lock);
        auto view = std::make_shared<View>();
        view->content = content;
        return view;
    }

    // Makes all of these writes or none.
    void write(const std::vector<Write>& batch) {
        std::lock_guard turn(writer);
        Words words;
        for (auto& [space, key, value] : batch) {
            find(space);
            words.insert(words.end(), {value ? "put" : "delete", space, key, value.value_or("")});
        }
        commit(words);
    }

    // Gets sorted and distinct keys of one space.
    void load(const std::vector<Write>& batch) { write(batch); }

    void delete_range(const string& space, const string& from, const string& to) {
        std::lock_guard turn(writer);
        Words words;
        for (auto& entry : range(space, from, to, false)) words.insert(words.end(), {"delete", space, entry.first, ""});
        commit(words);
    }

    void clear(const string& space) {
        std::lock_guard turn(writer);
        find(space);
        commit({"clear", space, "", ""});
    }

    void create_space(const string& space) {
        std::lock_guard turn(writer);
        commit({"create", space, "", ""});
    }

    void drop_space(const string& space) {
        std::lock_guard turn(writer);
        commit({"drop", space, "", ""});
    }

    void sync() {
        std::lock_guard turn(writer);
        or_exit([&] { log->sync(); });
    }

    void compact() {
        std::lock_guard turn(writer);
        or_exit([&] { rewrite(); });
    }

    void verify() {
        std::lock_guard turn(writer);
        View logged;
        replay(logged);
        if (logged.content != content) throw std::runtime_error("the log differs from the memory");
    }

    void close() { log->sync(); }

private:
    const string folder;
    const Options options;
    std::mutex writer;  // only its holder uses the log, or changes the view
    std::optional<File> log;
    int writes = 0;  // since the last compaction

    void commit(const Words& words) {
        for (auto& word : words) {
            if (word.find_first_of("\t\n") != string::npos) throw std::runtime_error("the log can't hold a tab or a line break");
        }
        or_exit([&] {
            append(words);
            if (options.synced) log->sync();
            apply(words);
            if (++writes >= options.compact_after) rewrite();
        });
    }

    // A line has a break at each end, so that no damaged byte can join two lines.
    void append(const Words& words) { log->write('\n' + line(words) + '\n'); }

    string line(const Words& words) const {
        string text;
        for (auto& word : words) text += '\t' + word;
        uint32_t polynomial = options.checksum == "crc32c" ? 0x82f63b78 : 0xedb88320, sum = ~0u;
        for (unsigned char byte : text) {
            sum ^= byte;
            for (int bit = 0; bit < 8; bit++) sum = (sum >> 1) ^ ((sum & 1) * polynomial);
        }
        char digits[9];
        std::snprintf(digits, sizeof digits, "%08x", ~sum);
        return digits + text;
    }

    // The log ends at its first bad line, as no write may outlive an earlier one. But a crash tears only what was not synced.
    void replay(View& view) const {
        string path = folder + "/log", text;
        int opened = open(path.c_str(), O_RDONLY);
        if (opened < 0 && errno == ENOENT) return;
        for (File file(opened); file.read(text);) {}
        bool has_begun = false, has_ended = false;
        for (auto& found : split(text, '\n')) {
            if (found.empty()) continue;
            Words words = split(found, '\t');
            words.erase(words.begin());
            if (found != line(words)) {
                has_ended = true;
            } else if (!has_ended) {
                view.apply(words);
                has_begun = true;
            } else if (options.synced) {
                throw std::runtime_error("the log is damaged before its last line");
            }
        }
        if (!has_begun) throw std::runtime_error("the log is damaged in its first line");
    }

    // Replaces the log by one that has each entry once.
    void rewrite() {
        Words words;
        for (auto& [space, entries] : content) {
            words.insert(words.end(), {"create", space, "", ""});
            for (auto& [key, value] : entries) words.insert(words.end(), {"put", space, key, value});
        }
        string path = folder + "/log.new";
        unlink(path.c_str());  // a crash may have left one; if it stays, the next call fails
        log.emplace(checked(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0644), "create"));
        append(words);
        log->sync();  // the content must be durable before the name, and the name before any later write
        checked(std::rename(path.c_str(), (folder + "/log").c_str()), "rename");
        sync_folder();
        writes = 0;
    }

    void sync_folder() const { File(open(folder.c_str(), O_RDONLY)).sync(); }

    // After a failed write or sync, only a recovery can tell what the files hold. So the process ends.
    template <class Work>
    static void or_exit(Work work) try {
        work();
    } catch (const std::exception& error) {
        std::fprintf(stderr, "%s\n", error.what());
        _exit(1);
    }
};
