# A program that finds Cairn by pkg-config.
CXXFLAGS += -std=c++20 $(shell pkg-config --cflags cairn)
LDLIBS += $(shell pkg-config --libs cairn)

consumer: $(SOURCE)
	$(CXX) $(CXXFLAGS) $(LDFLAGS) $^ $(LDLIBS) -o $@
