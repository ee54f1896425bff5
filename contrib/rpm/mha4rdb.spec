# For distributions with RPM. `contrib/fetch-dqlite SOURCES` provides Source1 and Source2.
# tests/integration/packaging/test_rpm.py builds this with Debian's rpmbuild,
# which lacks systemd's macros: hence the questions after %%{?.
%{!?_unitdir: %global _unitdir %{_prefix}/lib/systemd/system}
%{!?_sysusersdir: %global _sysusersdir %{_prefix}/lib/sysusers.d}
%{!?_tmpfilesdir: %global _tmpfilesdir %{_prefix}/lib/tmpfiles.d}

Name:           mha4rdb
Version:        0.5.1
Release:        1%{?dist}
Summary:        High availability for databases, with a replicated SQL store
# dqlite is linked statically; its licence has an exception that permits this.
License:        Apache-2.0 AND LGPL-3.0-only WITH LGPL-3.0-linking-exception
Source0:        %{name}-%{version}.tar.gz
Source1:        dqlite_1.18.7.orig.tar.gz
Source2:        sqlite3_3.53.4.orig.tar.xz

# The build also needs GCC 16 (name it in CC) and CMake 4.4, of which few distributions have packages.
BuildRequires:  ninja-build, binutils, glibc-devel, patch, systemd-rpm-macros
BuildRequires:  make, pkgconfig(libuv), pkgconfig(liblz4), pkgconfig(libzstd), pkgconfig(libpcre2-8), pkgconfig(openssl) >= 3.0
BuildRequires:  pkgconfig(libwebsockets), pkgconfig(libcurl), pkgconfig(jansson), pkgconfig(yaml-0.1), pkgconfig(libcap), pkgconfig(uuid)
BuildRequires:  pkgconfig(libpq), pkgconfig(libmariadb), pkgconfig(libmnl), pkgconfig(libseccomp), pkgconfig(libedit), uthash-devel, libunistring-devel
Requires:       nftables
Requires:       tzdata
Recommends:     restic
Requires(pre):  shadow-utils
%{?systemd_requires}

%description
One consensus group keeps a small replicated SQL store (which speaks
PostgreSQL's protocol) and manages the PostgreSQL, MariaDB or MySQL server next
to it: one primary at a time, and one virtual address to reach it.

%package libs
Summary:        Client and embedded store of mha4rdb, shared library

%description libs
Finds the nodes of a cluster, tells its status and events, runs SQL in its
store, or keeps a store of its own that can later become a cluster.

%package devel
Summary:        Client and embedded store of mha4rdb, development files
Requires:       %{name}-libs%{?_isa} = %{version}-%{release}

%description devel
Header, static library, pkg-config and CMake files of libmha4rdb.

%package pgbouncer
Summary:        PgBouncer integration of mha4rdb
Requires:       %{name}-libs%{?_isa} = %{version}-%{release}

%description pgbouncer
Pauses PgBouncer while a group switches over, so that clients see no error.

%prep
%setup -q

%build
%{?set_build_flags}
cmake -G Ninja -B build -DCMAKE_BUILD_TYPE=None -DCMAKE_INSTALL_PREFIX=%{_prefix} -DCMAKE_INSTALL_LIBDIR=%{_lib} \
  -DMHA_DQLITE_ARCHIVE=%{SOURCE1} -DMHA_SQLITE_ARCHIVE=%{SOURCE2} \
  -DMHA_TESTS=OFF -DMHA_UNIT_DIR=%{_unitdir} -DMHA_ZSH_DIR=share/zsh/site-functions
cmake --build build %{?_smp_mflags}

%install
DESTDIR=%{buildroot} cmake --install build
mv %{buildroot}%{_datadir}/licenses/mha4rdb/LICENSE.dqlite .
install -d -m 755 %{buildroot}%{_sysconfdir}/mha4rdb
install -D -m 644 debian/mha4rdb.logrotate %{buildroot}%{_sysconfdir}/logrotate.d/mha4rdb
install -D -m 644 -t %{buildroot}%{_sysconfdir}/needrestart/conf.d contrib/needrestart/mha4rdb.conf

%pre
getent passwd mha >/dev/null || useradd --system --user-group --no-create-home --shell /sbin/nologin mha

%post
%{?systemd_post:%systemd_post mhad.service}

%preun
%{?systemd_preun:%systemd_preun mhad.service}
# The firewall rules outlive mha-vipd on purpose; without the package nobody would open the database's port again.
if [ "$1" = 0 ]; then mha-vipd --unload || :; fi

# An upgrade restarts nothing: that is done node by node, the leader last (docs/runbooks/upgrade.md).
%postun
%{?systemd_postun:%systemd_postun mhad.service}

%preun pgbouncer
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl stop 'mha-pgbouncer@*.service' && systemctl disable --quiet mha-pgbouncer@.service || :
fi

%post libs -p /sbin/ldconfig
%postun libs -p /sbin/ldconfig

%files
%license LICENSE LICENSE.dqlite
%doc README.md CHANGELOG.md SECURITY.md docs contrib/examples contrib/prometheus contrib/grafana
%dir %{_sysconfdir}/mha4rdb
%config(noreplace) %{_sysconfdir}/logrotate.d/mha4rdb
%config(noreplace) %{_sysconfdir}/needrestart/conf.d/mha4rdb.conf
%{_bindir}/mhad
%{_bindir}/mha-dbd
%{_bindir}/mha-qualify
%{_bindir}/mha-shell
%{_bindir}/mha-stored
%{_bindir}/mha-vipd
%{_unitdir}/mhad.service
%{_sysusersdir}/mha4rdb.conf
%{_tmpfilesdir}/mha4rdb.conf
%{_mandir}/man1/mha-shell.1*
%{_mandir}/man5/*.5*
%{_mandir}/man8/mhad.8*
%{_mandir}/man8/mha-dbd.8*
%{_mandir}/man8/mha-qualify.8*
%{_mandir}/man8/mha-stored.8*
%{_mandir}/man8/mha-vipd.8*
%{_datadir}/bash-completion/completions/mha-shell
%{_datadir}/zsh/site-functions/_mha-shell

%files pgbouncer
%doc docs/pgbouncer.md
%dir %{_sysconfdir}/mha4rdb
%{_bindir}/mha-pgbouncer
%{_unitdir}/mha-pgbouncer@.service
%{_mandir}/man8/mha-pgbouncer.8*

%files libs
%license LICENSE LICENSE.dqlite
%{_libdir}/libmha4rdb.so.*

%files devel
%doc docs/examples
%{_includedir}/mha4rdb.h
%{_libdir}/libmha4rdb.so
%{_libdir}/libmha4rdb.a
%{_libdir}/pkgconfig/mha4rdb.pc
%{_libdir}/cmake/mha4rdb

%changelog
* Fri Jan 08 2027 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.5.1-1
- CHANGELOG.md says what is new.

* Mon Jan 04 2027 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.5.0-1
- CHANGELOG.md says what is new.

* Sun Jan 03 2027 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.4.1-1
- CHANGELOG.md says what is new.

* Fri Jan 01 2027 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.4.0-1
- CHANGELOG.md says what is new.

* Fri Jan 01 2027 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.3.1-1
- CHANGELOG.md says what is new.

* Tue Dec 29 2026 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.3.0-1
- CHANGELOG.md says what is new.

* Sun Dec 27 2026 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.2.0-1
- CHANGELOG.md says what is new.

* Thu Dec 17 2026 mha4rdb maintainers <maintainers@mha4rdb.example> - 0.1.0-1
- CHANGELOG.md says what is new.
