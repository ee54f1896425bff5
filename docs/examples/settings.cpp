// Using the library from C++, with RAII handles and exceptions.
//	c++ -std=c++17 settings.cpp $(pkg-config --cflags --libs mha4rdb) -o settings && ./settings /tmp/appliance colour blue
#include <iostream>
#include <memory>
#include <mha4rdb.h>
#include <stdexcept>
#include <string>
#include <vector>

struct closer {
	void operator()(mha *m) const { mha_close(m); }
	void operator()(mha_result *r) const { mha_result_free(r); }
};
using handle = std::unique_ptr<mha, closer>;
using result = std::unique_ptr<mha_result, closer>;

static void check(int code)
{
	if (code != MHA_OK)
		throw std::runtime_error(mha_errmsg());
}

static handle open_store(const std::string &directory)
{
	mha *m = nullptr;
	check(mha_open(directory.c_str(), nullptr, &m));
	return handle(m);
}

static result execute(const handle &m, const char *sql, const std::vector<mha_value> &values = {})
{
	mha_result *r = nullptr;
	check(mha_exec(m.get(), sql, values.data(), static_cast<int>(values.size()), &r));
	return result(r);
}

int main(int argc, char **argv)
try {
	handle m = open_store(argc > 1 ? argv[1] : "/tmp/appliance");

	execute(m, "CREATE TABLE IF NOT EXISTS settings (name TEXT PRIMARY KEY, value TEXT)");
	if (argc > 3)
		execute(m, "INSERT INTO settings VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value",
		        {mha_text(argv[2]), mha_text(argv[3])});
	result r = execute(m, "SELECT name, value FROM settings ORDER BY name");
	for (int i = 0; i < mha_row_count(r.get()); i++)
		std::cout << mha_get_text(r.get(), i, 0) << " = " << mha_get_text(r.get(), i, 1) << "\n";
} catch (const std::exception &e) {
	std::cerr << e.what() << "\n";
	return 1;
}
